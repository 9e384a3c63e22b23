import { consoleUrl } from "./api";

// The topic and group lists share a summary that a large cluster takes some tenths of a second to gather.
// Requesting it first lets the node do that while the browser starts the rest of the application.
const list = /^#\/(topics|groups)\/?(\?|$)/.exec(location.hash)?.[1];
if (list) fetch(consoleUrl(list), { cache: "no-store" }).catch(() => undefined); // the view's own request reports errors
