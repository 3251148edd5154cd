"""The media type of an object that is stored without one."""

import mimetypes
import posixpath

# What the command line stores for common extensions that some versions of Python lack, or name otherwise.
AS_THE_COMMAND_LINE = {
    ".bz2": "application/x-bzip2",
    ".gz": "application/gzip",
    ".js": "text/javascript",
    ".md": "text/markdown",
    ".mjs": "text/javascript",
    ".parquet": "application/vnd.apache.parquet",
    ".tgz": "application/gzip",
    ".webp": "image/webp",
    ".woff": "font/woff",
    ".woff2": "font/woff2",
    ".xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
    ".xml": "application/xml",
    ".xz": "application/x-xz",
    ".yaml": "text/x-yaml",
    ".yml": "text/x-yaml",
}

# A new table has Python's own entries, and not those of this machine.
BY_EXTENSION = mimetypes.MimeTypes().types_map[True] | AS_THE_COMMAND_LINE


def guess_media_type(name: str) -> str | None:
    return BY_EXTENSION.get(posixpath.splitext(str(name))[1].lower())
