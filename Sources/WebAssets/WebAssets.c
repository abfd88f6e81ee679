// The C compiler embeds these files in milliseconds; as Swift array literals they take a minute.
#include "WebAssets.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

#define TEXT (const unsigned char[])

static const struct {
    const char *path;
    const unsigned char *text;
} assets[] = {
    {"Description/openapi.yaml", TEXT{
#embed "Description/openapi.yaml" suffix(, 0)
    }},
    {"WebUI/actions.js", TEXT{
#embed "WebUI/actions.js" suffix(, 0)
    }},
    {"WebUI/activity.js", TEXT{
#embed "WebUI/activity.js" suffix(, 0)
    }},
    {"WebUI/api.js", TEXT{
#embed "WebUI/api.js" suffix(, 0)
    }},
    {"WebUI/audit.js", TEXT{
#embed "WebUI/audit.js" suffix(, 0)
    }},
    {"WebUI/cards.js", TEXT{
#embed "WebUI/cards.js" suffix(, 0)
    }},
    {"WebUI/changes.js", TEXT{
#embed "WebUI/changes.js" suffix(, 0)
    }},
    {"WebUI/cluster.js", TEXT{
#embed "WebUI/cluster.js" suffix(, 0)
    }},
    {"WebUI/columns.js", TEXT{
#embed "WebUI/columns.js" suffix(, 0)
    }},
    {"WebUI/dataset.js", TEXT{
#embed "WebUI/dataset.js" suffix(, 0)
    }},
    {"WebUI/datasets.js", TEXT{
#embed "WebUI/datasets.js" suffix(, 0)
    }},
    {"WebUI/dialog.js", TEXT{
#embed "WebUI/dialog.js" suffix(, 0)
    }},
    {"WebUI/diff.js", TEXT{
#embed "WebUI/diff.js" suffix(, 0)
    }},
    {"WebUI/dom.js", TEXT{
#embed "WebUI/dom.js" suffix(, 0)
    }},
    {"WebUI/download.js", TEXT{
#embed "WebUI/download.js" suffix(, 0)
    }},
    {"WebUI/drafts.js", TEXT{
#embed "WebUI/drafts.js" suffix(, 0)
    }},
    {"WebUI/editing/body.js", TEXT{
#embed "WebUI/editing/body.js" suffix(, 0)
    }},
    {"WebUI/editing/destination.js", TEXT{
#embed "WebUI/editing/destination.js" suffix(, 0)
    }},
    {"WebUI/editing/paths.js", TEXT{
#embed "WebUI/editing/paths.js" suffix(, 0)
    }},
    {"WebUI/editing/picker.js", TEXT{
#embed "WebUI/editing/picker.js" suffix(, 0)
    }},
    {"WebUI/editing/redundancy.js", TEXT{
#embed "WebUI/editing/redundancy.js" suffix(, 0)
    }},
    {"WebUI/editing/transfer.js", TEXT{
#embed "WebUI/editing/transfer.js" suffix(, 0)
    }},
    {"WebUI/editing/upload.js", TEXT{
#embed "WebUI/editing/upload.js" suffix(, 0)
    }},
    {"WebUI/files.js", TEXT{
#embed "WebUI/files.js" suffix(, 0)
    }},
    {"WebUI/format.js", TEXT{
#embed "WebUI/format.js" suffix(, 0)
    }},
    {"WebUI/health.js", TEXT{
#embed "WebUI/health.js" suffix(, 0)
    }},
    {"WebUI/imports.js", TEXT{
#embed "WebUI/imports.js" suffix(, 0)
    }},
    {"WebUI/index.html", TEXT{
#embed "WebUI/index.html" suffix(, 0)
    }},
    {"WebUI/matrix.js", TEXT{
#embed "WebUI/matrix.js" suffix(, 0)
    }},
    {"WebUI/page.css", TEXT{
#embed "WebUI/page.css" suffix(, 0)
    }},
    {"WebUI/page.js", TEXT{
#embed "WebUI/page.js" suffix(, 0)
    }},
    {"WebUI/peers.js", TEXT{
#embed "WebUI/peers.js" suffix(, 0)
    }},
    {"WebUI/pins.js", TEXT{
#embed "WebUI/pins.js" suffix(, 0)
    }},
    {"WebUI/placement.js", TEXT{
#embed "WebUI/placement.js" suffix(, 0)
    }},
    {"WebUI/policy.js", TEXT{
#embed "WebUI/policy.js" suffix(, 0)
    }},
    {"WebUI/preview.js", TEXT{
#embed "WebUI/preview.js" suffix(, 0)
    }},
    {"WebUI/repair.js", TEXT{
#embed "WebUI/repair.js" suffix(, 0)
    }},
    {"WebUI/resources.js", TEXT{
#embed "WebUI/resources.js" suffix(, 0)
    }},
    {"WebUI/servers.js", TEXT{
#embed "WebUI/servers.js" suffix(, 0)
    }},
    {"WebUI/snippets.js", TEXT{
#embed "WebUI/snippets.js" suffix(, 0)
    }},
    {"WebUI/trees.js", TEXT{
#embed "WebUI/trees.js" suffix(, 0)
    }},
    {"WebUI/usage.js", TEXT{
#embed "WebUI/usage.js" suffix(, 0)
    }},
    {"WebUI/versions.js", TEXT{
#embed "WebUI/versions.js" suffix(, 0)
    }},
    {"WebUI/view.js", TEXT{
#embed "WebUI/view.js" suffix(, 0)
    }},
    {"WebUI/why.js", TEXT{
#embed "WebUI/why.js" suffix(, 0)
    }},
};

const char *web_asset(const char *path) {
    for (size_t i = 0; i < sizeof assets / sizeof assets[0]; i++) {
        if (strcmp(assets[i].path, path) == 0) return (const char *)assets[i].text;
    }
    return NULL;
}
