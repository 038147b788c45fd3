import { render } from "preact";
import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/components.css";
import "./styles/layout.css";
import "./styles/query.css";
import "./styles/editor.css";
import { App } from "./App";

const root = document.getElementById("app");
if (root) render(<App />, root);
