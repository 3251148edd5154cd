"""`ObjectStorageApi`, which is in `object_storage`, and its parts."""
