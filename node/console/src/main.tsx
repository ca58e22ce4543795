import { render } from "preact";
import { resume } from "./lib/session";
import { App } from "./screens/app";

resume();
render(<App />, document.getElementById("app")!);
