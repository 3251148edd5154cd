"""OpenIO's Python API over Cairn."""

try:
    from cairn import Client as _  # noqa: F401
except ImportError as error:
    raise ImportError(
        "oio needs Cairn's Python module. In a checkout of Cairn, run `pip install ./crates/python`; "
        "the package `cairn` on PyPI is another project."
    ) from error

from .api.object_storage import ObjectStorageApi

__all__ = ["ObjectStorageApi"]
__version__ = "4.2.999+cairn"
