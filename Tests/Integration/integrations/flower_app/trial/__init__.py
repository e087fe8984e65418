"""An app whose run configuration chooses a library, a strategy and a quirk."""
