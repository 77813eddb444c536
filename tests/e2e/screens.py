"""A person's terminal: a shell in tmux, in a test's place."""
import contextlib

from conftest import eventually


class Screen:
    def __init__(self, place, socket):
        self.place, self.socket = place, socket

    def tmux(self, *words):
        return self.place.command("tmux", "-u", "-f", "/dev/null", "-S", self.socket, *words, check=True).stdout.decode()

    def keys(self, *keys):
        self.tmux("send-keys", *keys)

    def type(self, line):
        self.keys("-l", line)
        self.keys("Enter")

    def text(self, *options):
        return self.tmux("capture-pane", "-p", *options)

    def shows(self, words, seconds=20):
        with contextlib.suppress(AssertionError):
            eventually(lambda: words in self.text("-J"), seconds)
        assert words in self.text("-J"), self.text()
        return self.text()

    def resize(self, columns, rows):
        self.tmux("resize-window", "-x", columns, "-y", rows)


@contextlib.contextmanager
def screen_of(place, columns=100, rows=24, name="screen"):
    screen = Screen(place, place.base / name)
    screen.tmux("new-session", "-d", "-x", columns, "-y", rows, "env PS1='[$?] here> ' bash --norc")
    try:
        screen.shows("here>")
        yield screen
    finally:
        screen.tmux("kill-server")
