// Drives the console in headless Chromium.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, resolve } from "node:path";
import type { TestContext } from "node:test";
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from "playwright-core";
import { eventually, type FastiNode, patienceMs } from "./node";

export function launchBrowser(): Promise<Browser> {
  const name = process.env.CHROMIUM ?? "chromium";
  const candidates = (process.env.PATH ?? "").split(delimiter).map((dir) => resolve(dir, name));
  const executablePath = candidates.find((path) => existsSync(path));
  assert.ok(executablePath, `${name} was not found: install it, or set CHROMIUM`);
  const offline = ["quic", "background-networking", "component-update", "sync"].map((name) => `--disable-${name}`);
  return chromium.launch({ executablePath, args: ["--disable-gpu", "--no-first-run", ...offline] });
}

/** Waits until the elements have exactly these texts. */
export function expectTexts(elements: Locator, want: string[]) {
  return eventually(async () => {
    const texts = await elements.allTextContents();
    assert.deepEqual(
      texts.map((text) => text.trim()),
      want,
    );
  });
}

/** One tab with the console. */
export class Console {
  private constructor(readonly page: Page) {}

  /** Opens a tab with empty storage. The test fails on an exception, a breach of the page's policy or a request to another host. */
  static async open(
    t: TestContext,
    browser: Browser,
    node: FastiNode,
    options: BrowserContextOptions = {},
    path = "/",
  ) {
    const page = await browser.newPage({ viewport: { width: 1280, height: 900 }, ...options });
    page.setDefaultTimeout(patienceMs);
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (line) => line.text().includes("Content Security Policy") && problems.push(line.text()));
    page.on("request", (request) => new URL(request.url()).origin === node.url || problems.push(request.url()));
    t.after(async () => {
      await page.close();
      assert.deepEqual(problems, []);
    });
    await page.goto(node.url + path);
    await page.getByRole("navigation").waitFor();
    return new Console(page);
  }

  get editor() {
    return this.page.getByRole("textbox", { name: "SQL editor" });
  }

  get cells() {
    return this.page.locator(".grid td");
  }

  button(name: string) {
    return this.page.getByRole("button", { name, exact: true });
  }

  card(title: string) {
    return this.page.getByRole("region", { name: title, exact: true });
  }

  row(card: string, name: RegExp) {
    return this.card(card).getByRole("row", { name });
  }

  stat(label: string) {
    return this.page.locator(`dt:text-is(${JSON.stringify(label)}) + dd`);
  }

  visit(link: string) {
    return this.page.getByRole("link", { name: link, exact: true }).first().click();
  }

  /** Logs out, and in again as a role without a password. */
  async become(role: string) {
    await this.button("Log out").click();
    await this.logIn(role);
  }

  async logIn(role: string) {
    await this.page.getByLabel("Role").fill(role);
    await this.button("Log in").click();
    await this.page.getByRole("navigation").waitFor();
  }

  /** Replaces the editor's text. */
  async write(sql: string) {
    await this.editor.press("ControlOrMeta+a");
    await this.page.keyboard.press("Backspace");
    await this.page.keyboard.insertText(sql);
  }

  /** Replaces the editor's text, presses a key that runs it, and waits for the new output. */
  async run(sql: string, key = "ControlOrMeta+Enter") {
    await this.write(sql);
    await Promise.all([
      this.page.waitForRequest((r) => r.postData()?.includes('"session"') ?? false),
      this.page.keyboard.press(key),
    ]);
    await this.page.locator(".output[aria-busy=false]").waitFor();
  }

  /** Reports whether the chart has a pixel in the background colour of the given element. */
  async chartHasColorOf(marker: Locator): Promise<boolean> {
    return marker.evaluate((element) => {
      const want = getComputedStyle(element).backgroundColor;
      const canvas = document.querySelector<HTMLCanvasElement>(".page canvas");
      const pixels = canvas?.getContext("2d")?.getImageData(0, 0, canvas.width, canvas.height).data ?? [];
      for (let i = 0; i < pixels.length; i += 4) {
        if (pixels[i + 3] === 255 && want === `rgb(${pixels[i]}, ${pixels[i + 1]}, ${pixels[i + 2]})`) return true;
      }
      return false;
    });
  }
}
