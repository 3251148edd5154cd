"""OpenIO's exceptions. One that stands for a `cairn.Error` has it as `__cause__`."""


class OioException(Exception):
    """The base class of the other exceptions."""


class ClientException(OioException):
    """A rejected request, with the HTTP status and the status code that OpenIO's proxy would return."""

    default_http_status = 400

    def __init__(self, http_status: int | None = None, status: int | None = None, message: str | None = None) -> None:
        self.http_status, self.status = http_status or self.default_http_status, status
        self.message = message or "n/a"

    def __str__(self) -> str:
        return f"{self.message} (HTTP {self.http_status})" + (f" (STATUS {self.status})" if self.status else "")


class Forbidden(ClientException):
    default_http_status = 403


class NotFound(ClientException):
    default_http_status = 404


class MethodNotAllowed(ClientException):
    default_http_status = 405


class Conflict(ClientException):
    default_http_status = 409


class TooLarge(ClientException):
    default_http_status = 413


class UnsatisfiableRange(ClientException):
    default_http_status = 416


class ServiceBusy(ClientException):
    default_http_status = 503


class ContainerNotEmpty(Conflict):
    """Also a `Conflict`, which is the class that OpenIO raises."""


class _NoSuch(NotFound):
    """OpenIO raises `NotFound` from some methods and these classes from others, so they are both."""

    default_status: int

    def __init__(self, message: object = "") -> None:
        super().__init__(None, self.default_status, str(message))


class NoSuchAccount(_NoSuch):
    default_status = 431


class NoSuchContainer(_NoSuch):
    default_status = 406


class NoSuchObject(_NoSuch):
    default_status = 420


class ConfigurationException(OioException): ...
class DeadlineReached(OioException): ...
class EtagMismatch(OioException): ...
class FileNotFound(OioException): ...
class MissingData(OioException): ...
class MissingName(OioException): ...
class PreconditionFailed(OioException): ...
class SourceReadError(OioException): ...
class OioNetworkException(OioException): ...
class OioTimeout(OioNetworkException): ...
class ContentException(OioException): ...
class UnrecoverableContent(ContentException): ...


class ServiceTimeout(OioTimeout, ServiceBusy):
    """A timeout expired, and the call had no effect. Also a `ServiceBusy`, as for any unresponsive cluster."""


def from_status(status: int, reason: str = "n/a") -> ClientException:
    """Returns the exception for an HTTP status."""
    kinds = (Forbidden, NotFound, MethodNotAllowed, Conflict, TooLarge, UnsatisfiableRange, ServiceBusy)
    return next((kind for kind in kinds if kind.default_http_status == status), ClientException)(status, None, reason)


# Applications use these in `except` clauses. Only `FaultyChunk` is ever raised here.
class ChunkException(OioException): ...
class CorruptedChunk(ChunkException): ...
class FaultyChunk(ChunkException): ...
class OrphanChunk(ChunkException): ...
class ContentNotFound(ContentException): ...
class InconsistentContent(ContentException): ...
class Meta2Exception(OioException): ...
class SpareChunkException(Meta2Exception): ...
class SourceReadTimeout(OioTimeout): ...
class ExplicitBury(OioException): ...
class InvalidStorageMethod(OioException): ...
class MissingAttribute(OioException): ...
class MissingContentLength(OioException): ...
class NoSuchReference(OioException): ...
class ServerException(OioException): ...
class ServiceUnavailable(OioException): ...
class VolumeException(OioException): ...
class CommandError(Exception): ...
class ECError(Exception): ...
class EmptyByteRange(Exception): ...
