"""`ObjectStorageApi` (in `object_storage`), its mixins, and `HttpApi` (in `base`)."""
