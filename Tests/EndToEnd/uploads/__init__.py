"""Checks of uploads over HTTP: formats, resumption, capacity and receipts."""
