"""A model-based check of edits, drafts, S3 writes and policies on real peers."""
