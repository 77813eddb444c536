class Error(Exception):
    """A call was refused, or its interpreter ended without an answer."""
    __module__ = "gpulayer"


class SerializationError(Error):
    """A function, an argument or a result cannot travel."""
    __module__ = "gpulayer"


class RemoteError(Error):
    """Stands for an exception that cannot be made again here: says its type and text."""
    __module__ = "gpulayer"


class RemoteTraceback(Exception):
    """The __cause__ of an exception that has come back: where it was raised."""
    __module__ = "gpulayer"
