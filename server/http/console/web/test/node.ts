// Starts the Fasti nodes that the browser tests use.
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { QueryResponse, Value } from "../src/api/types";

/** Only a failing test waits this long. */
export const patienceMs = 90_000;

const binary = process.env.FASTI_BINARY ?? "../../../../bin/test/fasti";

/** Runs a command of the binary and returns its output. */
export function runFasti(...args: string[]): string {
  return execFileSync(binary, args, { encoding: "utf8" }).trim();
}

/** Repeats a check until it stops throwing. */
export async function eventually(check: () => Promise<void>) {
  for (const deadline = Date.now() + patienceMs; ; await sleep(50)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

export class FastiNode {
  private token = "";

  private constructor(
    private readonly child: ChildProcess,
    readonly url: string,
    readonly rpc: string,
  ) {}

  static async start(...args: string[]): Promise<FastiNode> {
    const ports = ["--sql", "--http", "--rpc"].flatMap((flag) => [flag, "127.0.0.1:0"]);
    const child = spawn(binary, ["start", "--cache", "64MiB", ...ports, ...args]);
    process.on("exit", () => child.kill("SIGKILL"));
    let log = "";
    child.stderr.on("data", (text) => (log += text));
    for await (const line of createInterface(child.stdout)) {
      const [, http, rpc] = /^fasti ready sql=\S+ http=(\S+) rpc=(\S+)/.exec(line) ?? [];
      if (http && rpc) return new FastiNode(child, `http://${http}`, rpc);
    }
    throw new Error(`the node did not start: ${log}`);
  }

  /** Kills the node, and starts another one at its HTTP address. */
  async restart(...args: string[]): Promise<FastiNode> {
    await this.kill();
    return FastiNode.start(...args, "--http", new URL(this.url).host);
  }

  async kill() {
    if (this.child.kill("SIGKILL")) await once(this.child, "exit");
  }

  /** Runs SQL as the superuser, without the browser, and returns the rows of the last statement. */
  async sql(sql: string, where: { database?: string; session?: string } = {}): Promise<Value[][]> {
    this.token ||= (await this.call<{ token: string }>("login", { user: "fasti", password: "" })).token;
    const response = await this.call<QueryResponse>("query", { sql, ...where });
    assert.ok(!response.error, response.error?.message);
    return response.results.at(-1)?.rows ?? [];
  }

  /** Opens a session of the superuser, who has logged in with an earlier call of sql. */
  async openSession(database: string): Promise<string> {
    return (await this.call<{ session: string }>("open", { database })).session;
  }

  /** Waits until a statement returns the given single value. */
  awaitValue(sql: string, want: string) {
    return eventually(async () => assert.deepEqual(await this.sql(sql), [[want]]));
  }

  private async call<T>(name: string, body: object): Promise<T> {
    const response = await fetch(`${this.url}/console/api/${name}`, {
      method: "POST",
      headers: { "Content-Type": "application/json", Authorization: `Bearer ${this.token}` },
      body: JSON.stringify(body),
    });
    assert.equal(response.status, 200, await response.clone().text());
    return (await response.json()) as T;
  }
}
