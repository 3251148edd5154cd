"""The exceptions and functions that applications of OpenIO import."""
