import { render } from "preact";
import { resume } from "./lib/session";
import { setLanguage } from "./lib/text";
import { App } from "./screens/app";
import { provide } from "./screens/later";

import("./screens/deferred").then(provide);
resume();
setLanguage().finally(() => render(<App />, document.getElementById("app")!));
