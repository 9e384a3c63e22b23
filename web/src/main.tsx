import "./preload"; // first, because modules run in this order
import { render } from "preact";
import "uplot/dist/uPlot.min.css";
import { App } from "./App";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/components.css";
import "./styles/views.css";
import { startTheme } from "./theme";

startTheme();
const root = document.getElementById("app");
if (root) render(<App />, root);
