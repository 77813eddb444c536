class Error(Exception):
    """A call was rejected, or its interpreter exited without returning a result."""
    __module__ = "gpulayer"


class SerializationError(Error):
    """A function, an argument or a result cannot be serialized."""
    __module__ = "gpulayer"


class RemoteError(Error):
    """Reports the type and message of a remote exception that cannot be reconstructed locally."""
    __module__ = "gpulayer"


class ActorError(Error):
    """An actor has died or is closed, so a method call has no result."""
    __module__ = "gpulayer"


class RemoteTraceback(Exception):
    """The traceback of a remote exception, attached to it as __cause__."""
    __module__ = "gpulayer"
