"""delay_proxy.py PORT HOST:PORT SECONDS: forwards TCP connections, and delays their bytes in each direction."""
import asyncio
import contextlib
import sys
import time

PORT, TARGET, DELAY = int(sys.argv[1]), sys.argv[2].split(":"), float(sys.argv[3])


async def pump(reader, writer):
    queue = asyncio.Queue(256)

    async def read():
        with contextlib.suppress(OSError):
            while data := await reader.read(65536):
                await queue.put((time.monotonic() + DELAY, data))
        await queue.put((time.monotonic() + DELAY, b""))
    reading = asyncio.create_task(read())
    with contextlib.suppress(OSError):
        while True:
            due, data = await queue.get()
            await asyncio.sleep(due - time.monotonic())
            if not data:
                writer.write_eof()
                break
            writer.write(data)
            await writer.drain()
    reading.cancel()


async def serve(reader, writer):
    with contextlib.closing(writer), contextlib.suppress(OSError):
        await asyncio.sleep(2 * DELAY)  # the round trip of TCP's handshake
        far_reader, far_writer = await asyncio.open_connection(*TARGET)
        with contextlib.closing(far_writer):
            await asyncio.gather(pump(reader, far_writer), pump(far_reader, writer))


async def main():
    server = await asyncio.start_server(serve, "0.0.0.0", PORT)
    print("listening", flush=True)
    await server.serve_forever()

asyncio.run(main())
