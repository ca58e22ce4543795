import { render } from "preact";
import { resume } from "./lib/session";
import { setLanguage } from "./lib/text";
import { App } from "./screens/app";

resume();
setLanguage().finally(() => render(<App />, document.getElementById("app")!));
