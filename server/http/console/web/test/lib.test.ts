// Tests the functions that need no browser.
import assert from "node:assert/strict";
import { test } from "node:test";
import { EditorState } from "@codemirror/state";
import * as fc from "fast-check";
import { toCsv } from "../src/lib/csv";
import { formatBytes, formatCompact, formatDuration, formatTicks } from "../src/lib/format";
import { isolatedPoints } from "../src/lib/gaps";
import { readPlan } from "../src/lib/plan";
import { buildSeries, maxSeries } from "../src/lib/series";
import { formatTime, parseTime } from "../src/lib/time";
import { type Node, nodeHealth, parseReplicas } from "../src/pages/cluster/health";
import { advanceHour, linesOf } from "../src/pages/cluster/samples";
import { statementAtCursor, withoutExplain } from "../src/pages/query/statements";
import { waitTree } from "../src/pages/sessions/waits";

fc.configureGlobal({ seed: 1, numRuns: 500 });

const csvOf = (value: string | null, type = "text") =>
  toCsv({ columns: [{ name: "c", type }], rows: [[value]] }).slice('"c"\r\n'.length, -2);

const planOf = (text: string) =>
  readPlan({ columns: [{ name: "QUERY PLAN", type: "json" }], rows: [[text]], tag: "EXPLAIN", truncated: false });

test("CSV keeps values, and disarms formulas", () => {
  assert.equal(csvOf(null), "");
  assert.equal(csvOf(""), '""');
  assert.equal(csvOf('a,"b"\nc'), '"a,""b""\nc"');
  assert.equal(csvOf("-1.5e+10", "float8"), "-1.5e+10");
  assert.equal(csvOf("-Infinity", "float8"), `"'-Infinity"`);
  for (const formula of ["=1+1", "+1", "-1", "@SUM(A1)", "  =1", "\u200b=1", "＝1", "\tx"]) {
    assert.equal(csvOf(formula), `"'${formula}"`);
  }
  assert.equal(toCsv({ columns: [{ name: "=1", type: "int4" }], rows: [] }), `"'=1"\r\n`);
});

test("no cell of a CSV file starts a formula, even if it is split at semicolons or tabs", () => {
  const text = fc.string({ unit: fc.constantFrom(...'=+-@;\t\r\n" a,') });
  fc.assert(
    fc.property(text, (value) => {
      const csv = csvOf(value);
      for (const cell of csv.split(/[;\t\r\n]/)) assert.doesNotMatch(cell, /^[ "]*[=+\-@]/);
      assert.equal(csv.slice(1, -1).replaceAll('""', '"').replaceAll("'", ""), value);
    }),
  );
});

test("times are read with their zone", () => {
  assert.equal(parseTime("1970-01-02"), 86_400);
  assert.equal(parseTime("1970-01-01 05:30:01.25+05:30"), 1.25);
  assert.equal(parseTime("1969-12-31 16:00:00-08"), 0);
  for (const text of ["infinity", "0044-03-15 BC", "2024-13-01", "", null]) assert.equal(parseTime(text), null);
  const dates = fc.date({ min: new Date("0001-01-01"), max: new Date("9999-12-31"), noInvalidDate: true });
  fc.assert(
    fc.property(dates, (date) => {
      const seconds = parseTime(date.toISOString().replace("T", " ").replace("Z", "+00"));
      assert.equal(Math.round(Number(seconds) * 1000), date.getTime());
    }),
  );
});

test("series are sorted by time, and tell NULL from a missing row", () => {
  const columns = { time: 0, labels: [1], values: [2] };
  const rows = [
    ["1970-01-01 00:00:02", "a", null],
    ["1970-01-01 00:00:01", "a", "1"],
    ["1970-01-01 00:00:02", null, "2"],
    ["1970-01-01 00:00:01", "NULL", "NaN"],
    [null, "b", "4"],
  ];
  const { times, series } = buildSeries(rows, columns);
  assert.deepEqual(times, [1, 2]);
  assert.deepEqual(
    series.map((line) => line.points),
    [
      [1, null],
      [undefined, 2],
      [null, undefined],
    ],
  );
  const many = buildSeries(
    Array.from({ length: 50 }, (_, i) => ["2024-01-01", `host${i}`, "1"]),
    columns,
  );
  assert.deepEqual([many.series.length, many.labelCount], [maxSeries, 50]);
});

test("a step's own time counts repeated loops, but not parallel ones", () => {
  const step = (type: string, ms: number, loops: number, ...Plans: object[]) => ({
    "Node Type": type,
    "Actual Total Time": ms,
    "Actual Loops": loops,
    Plans,
  });
  const tree = step("Result", 100, 1, step("Gather", 30, 1, step("Scan", 25, 4)), step("Scan", 5, 10));
  const root = planOf(JSON.stringify([{ Plan: tree }]))?.root;
  assert.deepEqual([root?.own, root?.inputs[0]?.own, root?.inputs[1]?.own], [20, 5, 50]);
  assert.equal(planOf("Scan on t"), null);
  fc.assert(fc.property(fc.jsonValue(), (Plans) => planOf(JSON.stringify([{ Plan: { Plans } }])) !== null));
});

test("a semicolon in a string, a name or a comment does not end a statement", () => {
  const hiding = [
    "';'",
    "'it''s;'",
    String.raw`'\'`,
    String.raw`E'\';'`,
    '"a;""b"',
    "$$;$$",
    "$x$ $$; $x$",
    "/* ; /* ; */ ; */",
    "-- ;\n",
    "(1)",
    "a[1]",
    "$1",
    "1+-- ;\n1",
    "x$y$",
    "2*/* ; */3",
  ];
  const statement = fc.array(fc.constantFrom(...hiding)).map((parts) => `SELECT ${parts.join(" ")} WHERE true;`);
  fc.assert(
    fc.property(statement, statement, statement, (before, want, after) => {
      const doc = `${before}\n${want}\n${after}`;
      for (const anchor of [before.length + 1, before.length + 1 + want.length]) {
        const span = statementAtCursor(EditorState.create({ doc, selection: { anchor } }));
        assert.equal(doc.slice(span?.from, span?.to), want);
      }
    }),
  );
});

test("the body of a routine or a rule is part of its statement", () => {
  for (const want of [
    "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC DELETE FROM t; SELECT CASE WHEN true THEN 1 END AS end; END;",
    "create procedure p() begin /* ; */ atomic end;",
    "CREATE RULE r AS ON INSERT TO t DO (DELETE FROM a; DELETE FROM b);",
  ]) {
    const doc = `BEGIN; SELECT (1;\n${want}\nEND;`;
    for (let i = 0; i <= want.length; i++) {
      const span = statementAtCursor(EditorState.create({ doc, selection: { anchor: doc.indexOf(want) + i } }));
      assert.equal(doc.slice(span?.from, span?.to), want);
    }
  }
});

test("ticks have distinct labels", () => {
  assert.deepEqual(formatTicks([100_000, 150_000], formatCompact), ["100K", "150K"]);
  assert.deepEqual(formatTicks([101_300, 101_310], formatCompact), ["101,300", "101,310"]);
});

test("the cursor chooses the statement on its line, or else the one before it", () => {
  for (const [text, want] of [
    ["a;\n|  b;", "b;"],
    ["a; |b; c", "b;"],
    ["a;;\n|\nb", "a;"],
    ["|-- note\n\na\n-- end", "a"],
    ["a;\nb 'open; |", "b 'open; "],
    ["/* ; */|;", ""],
  ] as const) {
    const state = EditorState.create({ doc: text.replace("|", ""), selection: { anchor: text.indexOf("|") } });
    const span = statementAtCursor(state);
    assert.equal(span ? state.sliceDoc(span.from, span.to) : "", want);
  }
});

test("a leading EXPLAIN is removed with its options", () => {
  for (const prefix of ["", "EXPLAIN ", "explain analyze verbose ", "EXPLAIN (ANALYZE, COSTS OFF)\n"]) {
    assert.equal(withoutExplain(`${prefix}SELECT (1)`), "SELECT (1)");
  }
  assert.equal(withoutExplain("EXPLAIN (SELECT 1)"), "(SELECT 1)");
});

test("figures and replicas are made readable", () => {
  assert.deepEqual([0, 999, 1536, 5 * 2 ** 30].map(formatBytes), ["0 B", "999 B", "1.5 kB", "5 GB"]);
  assert.deepEqual([0.25, 12.34, 1500, 90_000].map(formatDuration), ["250 µs", "12.3 ms", "1.5 s", "1.5 min"]);
  assert.deepEqual(parseReplicas("node 10: lagging, 3 behind; node 2: leader at 42; node 3: insync (learner)"), [
    { node: "2", status: "" },
    { node: "3", status: "(learner)" },
    { node: "10", status: "lagging, 3 behind" },
  ]);
});

const lineOf = (times: string[]) =>
  buildSeries(
    times.map((time) => [time, "1"]),
    { time: 0, labels: [], values: [1] },
  ).series[0]?.points;

test("a line has a gap where buckets are missing, but not between irregular events", () => {
  const at = (...seconds: number[]) => lineOf(seconds.map(formatTime));
  assert.deepEqual(at(0, 60, 6e9), [1, 1, null, 1]);
  assert.deepEqual(at(0, 10.2, 19.9, 40.1, 50), [1, 1, 1, null, 1, 1]);
  assert.deepEqual(at(0, 3, 10, 55, 72, 300), [1, 1, 1, 1, 1, 1]);
  assert.deepEqual(lineOf(["01", "02", "03", "04", "06"].map((month) => `2023-${month}-01`)), [1, 1, 1, 1, null, 1]);
  assert.deepEqual(isolatedPoints([1, null, 2, undefined, 3, null, undefined, 0]), [0, 7]);
});

test("beside a complete line, another one is interrupted at exactly its missing buckets", () => {
  fc.assert(
    fc.property(fc.array(fc.boolean()), fc.constantFrom(0.1, 60, 86_400), (inner, width) => {
      const present = [true, ...inner, true];
      const rows = present.flatMap((both, i) =>
        (both ? ["a", "b"] : ["a"]).map((host) => [formatTime(1.7e9 + i * width), host, "1"]),
      );
      const { series } = buildSeries(rows, { time: 0, labels: [1], values: [2] });
      assert.deepEqual(
        series[1]?.points,
        present.map((both) => (both ? 1 : null)),
      );
    }),
  );
});

test("the last hour keeps the samples of a silent node until they are too old", () => {
  const sample = (node_id: string, at: number) => ({ node_id, at: `${at}`, now: `${at + 3}`, cpu_cores: "0" });
  const first = advanceHour({ times: [], nodes: [] }, [sample("1", 10), sample("2", 10)]);
  const later = advanceHour(first, [sample("1", 30)]);
  assert.deepEqual(
    linesOf(later, "cpu_cores").map((line) => line.slice(-3)),
    [
      [0, null, 0],
      [0, null, null],
    ],
  );
  assert.equal(advanceHour(later, [sample("1", 3610)]).nodes.length, 1);
});

test("the tree of waits has each session once, also in a deadlock or behind an unknown session", () => {
  const sessions = ["{2,3}", "{3}", null, null, "{6}", "{5}", "{99}"].map((blockers, i) => ({
    pid: `${i + 1}`,
    blockers,
  }));
  assert.deepEqual(
    waitTree(sessions).map(({ pid, depth }) => ">".repeat(depth) + pid),
    ["3", ">1", ">2", "7", "5", ">6"],
  );
});

test("a node that does not answer is not healthy, even before its lease has run out", () => {
  assert.equal(nodeHealth({ state: "active", health: null } as Node).tone, "bad");
  assert.equal(nodeHealth({ state: "active", health: "ok" } as Node).tone, "good");
});
