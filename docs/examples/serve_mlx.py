"""An HTTP service that returns the softmax of a JSON list. MLX uses the GPU if its build can."""
import http.server
import json
import os

import mlx.core as mx

if not os.environ.get("GPL_GPUS"):
    mx.set_default_device(mx.cpu)


class Handler(http.server.BaseHTTPRequestHandler):
    timeout = 10

    def do_GET(self) -> None:
        self.respond({"device": str(mx.default_device())})

    def do_POST(self) -> None:
        try:
            size = int(self.headers.get("Content-Length", "0"))
            if not 0 < size <= 1 << 20:
                raise ValueError(size)
            scores = mx.array([float(score) for score in json.loads(self.rfile.read(size))])
        except (TypeError, ValueError):
            self.send_error(400, "expected a JSON list of numbers")
        else:
            self.respond(mx.softmax(scores).tolist())

    def respond(self, value: object) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(value).encode() + b"\n")


# gpl chooses the port, and reaches it on the loopback interface.
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
