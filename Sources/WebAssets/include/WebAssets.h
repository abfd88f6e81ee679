#pragma once

/// The contents of an embedded text file, or NULL.
///
/// `path` is relative to Sources/WebAssets, for example "WebUI/page.js".
const char *_Nullable web_asset(const char *_Nonnull path);
