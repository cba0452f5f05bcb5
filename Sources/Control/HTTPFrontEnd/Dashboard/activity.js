"use strict";
// The panels of `ddbnode top`: the present blockers, and where the time went. They use the helpers of dashboard.js.

const CAUSES = ["running", "row_lock", "metadata_lock", "quorum", "pool", "throttle", "master", "lag", "client"];
const MARKS = {master: "M", configuration: "C", schema: "S"};
const PLAN_COLUMNS = ["select_type", "table", "type", "key", "rows", "extra"];
const LEFT = 52;

// `whole` is the report that is plotted. `part` is that of the selected period, if there is one.
let whole = null, part = null, selection = null, dragStart = null, wholeAt = 0, partNumber = 0;
const openStatements = new Set();

const causeName = cause => cause.replace("_", " ");
const sum = times => Object.values(times).reduce((total, ms) => total + ms, 0);
const iso = time => new Date(time).toISOString().slice(0, 19) + "Z";
const swatch = cause => make("i", {class: "swatch", style: `background: var(--${cause})`});
function shares(times) {
  return Object.entries(times).map(([cause, ms]) => [cause, Math.round(100 * ms / sum(times))]).filter(([, share]) => share > 0)
    .map(([cause, share]) => make("span", {class: "share"}, swatch(cause), `${causeName(cause)} ${share} %`));
}

async function ask(query) {
  const answer = await fetch(place(`activity?${new URLSearchParams(query)}`), {signal: AbortSignal.timeout(10000)}), data = await answer.json();
  if (!answer.ok) throw new Error(data.error);
  return data;
}

// MARK: Blockers

function showBlockers({sessions, gaps}) {
  const waitersOf = blocker => sessions.filter(row => row.node === blocker.node && row.blocked_by === blocker.name);
  const blockers = sessions.filter(row => row.kill).map(row => {
    const waiters = waitersOf(row), longest = waiters.reduce((a, b) => a.ms > b.ms ? a : b);
    return make("div", {class: "blocker"},
      make("p", {class: "level warning"}, `▲ ${sentence(row.name).slice(0, -1)}${row.user && ` of ${row.user}`} on ${nodeName(row.node)} ` +
        `${waiters.every(waiter => waiter.blocker_is_guessed) ? "probably " : ""}blocks ${waiters.length} ${waiters.length > 1 ? "statements" : "statement"}.`),
      make("p", {}, row.state === "idle" ? `It has been idle for ${duration(row.ms)}, after ` : `It ${row.state === "running" ? "runs" : "waits itself, with"} `,
        make("code", {}, row.statement ?? "a statement that is not known")),
      row.held_statements.length > 0 && make("p", {}, "It may hold the locks of these statements:"),
      row.held_statements.map(held => make("p", {}, make("code", {}, held.statement), held.suspect && make("b", {}, " This one can have taken the lock."))),
      make("p", {}, `The oldest began ${duration(longest.ms)} ago, and waits for a ${causeName(longest.state)}: `, make("code", {}, longest.statement)),
      make("p", {}, "To end it, run ", make("code", {}, row.kill)));
  });
  show("blockers", blockers.length ? blockers : make("p", {class: "quiet"}, "No session blocks another."), gaps.map(gap => make("p", {class: "quiet"}, gap)));
}

// MARK: The plot

function scale() {
  const start = Date.parse(whole.since), end = Date.parse(whole.until), stepMs = whole.step_seconds * 1000;
  const width = byID("time").getBoundingClientRect().width || 300, span = width - LEFT - 4;
  return {start, end, stepMs, width, x: time => LEFT + (time - start) / (end - start) * span,
    stepAt: x => Math.min(end - stepMs, start + Math.floor(Math.max(0, x - LEFT) / span * (end - start) / stepMs) * stepMs)};
}

function showTime() {
  if (!whole) return;
  const {start, end, stepMs, width, x} = scale(), most = Math.max(0.001, ...whole.steps.map(step => sum(step.ms_by_cause) / stepMs));
  const top = [1, 2, 4, 6, 10].map(step => step * 10 ** Math.floor(Math.log10(most))).find(step => step >= most), y = n => 170 - n / top * 148;
  const bars = whole.steps.map(step => {
    const time = Date.parse(step.time);
    let below = 0;
    return CAUSES.filter(cause => step.ms_by_cause[cause]).map(cause => {
      const height = step.ms_by_cause[cause] / stepMs;
      below += height;
      return make("rect", {x: x(time), y: y(below), width: Math.max(1, x(time + stepMs) - x(time) - 0.5), height: y(0) - y(height), fill: `var(--${cause})`});
    });
  });
  // Of marks that stand close together, the most important one gets the letter.
  const taken = [], marks = Object.keys(MARKS).flatMap(kind => whole.marks.filter(mark => mark.kind === kind)).map(mark => {
    const at = x(Date.parse(mark.time)), hasRoom = taken.every(other => Math.abs(other - at) > 10);
    if (hasRoom) taken.push(at);
    return [make("line", {x1: at, x2: at, y1: 15, y2: 170, stroke: "var(--quiet)", "stroke-dasharray": mark.kind === "master" ? "none" : "2 3"}),
      hasRoom && make("text", {x: at, y: 11, "text-anchor": "middle"}, MARKS[mark.kind], make("title", {}, mark.text))];
  });
  show("time", make("svg", {class: "stack", role: "img", "aria-label": `Active statements by cause: at most ${+most.toPrecision(2)}`},
    selection && make("rect", {x: x(Math.max(start, selection[0])), y: 15, width: Math.max(0, x(selection[1]) - x(Math.max(start, selection[0]))), height: 155, fill: "var(--line)"}),
    [0, top / 2, top].map(n => [make("line", {x1: LEFT, x2: width, y1: y(n), y2: y(n), stroke: "var(--line)"}),
      make("text", {x: LEFT - 5, y: y(n) + 4, "text-anchor": "end"}, `${+n.toPrecision(2)}`)]),
    [[start, "start"], ...width > 600 ? [[(start + end) / 2, "middle"]] : [], [end, "end"]].map(([time, side]) => make("text", {x: x(time), y: 186, "text-anchor": side}, clock(time))),
    bars, marks));
  show("causes", CAUSES.filter(cause => whole.ms_by_cause[cause]).map(cause => make("span", {}, swatch(cause), causeName(cause))),
    make("span", {class: "quiet"}, "Changes: M master, C configuration, S schema. Drag, or use the arrow keys, to select a period."));
}

// MARK: Statements

function details(statement) {
  const plan = make("table", {class: "plan"}, make("tr", {}, PLAN_COLUMNS.map(name => make("th", {}, name))),
    statement.plan.map(row => make("tr", {}, PLAN_COLUMNS.map(name => make("td", {}, row[name] || "–")))));
  return make("div", {class: "details"}, statement.blockers.map(({blocker, ms}) => make("p", {}, `It was blocked for ${duration(ms)} by ${blocker}`)),
    Object.entries(statement.errors_by_code).map(([code, number]) => make("p", {}, `Errors with the code ${code}: ${count(number)}`)),
    statement.plan.length ? plan : make("p", {class: "quiet"}, "No plan was taken, because it was not seen running slowly."));
}

function showStatements() {
  const report = selection ? part : whole;
  if (!report) return;
  const total = sum(report.ms_by_cause), micro = us => us === null ? "–" : duration(us / 1000);
  show("period", make("b", {}, `${clock(report.since)} to ${clock(report.until)}: `), total ? `statements took ${duration(total)}. ` : "no statement ran. ",
    shares(report.ms_by_cause), report.gaps.map(gap => make("span", {class: "quiet"}, ` ${gap}`)), selection && make("button", {id: "all"}, "Show all"));
  show("statements", report.statements.slice(0, 15).map(row => {
    const key = `${row.digest} ${row.database}`, isOpen = openStatements.has(key);
    return [make("tr", {}, make("td", {}, make("button", {class: "statement", "data-digest": key, "aria-expanded": isOpen}, row.statement),
      row.database && make("span", {class: "quiet"}, ` in ${row.database}`)),
      [duration(row.total_ms), shares(row.ms_by_cause), count(row.count), count(row.errors), ...[row.p50_us, row.p95_us, row.p99_us].map(micro),
        row.count ? `${Math.round(100 * row.without_index / row.count)} %` : "–"].map(cell => make("td", {}, cell))),
    isOpen && make("tr", {}, make("td", {colspan: 9}, details(row)))];
  }));
  show("marks", report.marks.slice(-8).map(mark => make("p", {}, make("time", {}, clock(mark.time)), ` ${MARKS[mark.kind]} `, mark.text)));
}

// MARK: Requests and input

function showFailure(error) { show("period", `The history is not up to date: ${error.message}`); }

async function askWhole() {
  const seconds = document.querySelector("[name=history]:checked").value;
  wholeAt = Date.now();
  try {
    const report = await ask({since: `${seconds}s`});
    if (seconds !== document.querySelector("[name=history]:checked").value) return;
    whole = report;
    showTime();
    showStatements();
  } catch (error) { showFailure(error); }
}

async function select(period) {
  const number = ++partNumber;
  selection = period;
  showTime();
  try {
    const report = period && await ask({since: iso(period[0]), until: iso(period[1])});
    if (number !== partNumber) return;
    part = report;
    showStatements();
  } catch (error) { showFailure(error); }
}

function dragged(event) {
  const {stepAt, stepMs} = scale(), at = stepAt(event.clientX - byID("time").getBoundingClientRect().left);
  dragStart ??= at;
  return [Math.min(dragStart, at), Math.max(dragStart, at) + stepMs];
}
byID("time").onpointerdown = event => {
  if (!whole) return;
  byID("time").setPointerCapture(event.pointerId);
  dragged(event);
};
byID("time").onpointermove = event => {
  if (dragStart === null) return;
  selection = dragged(event);
  showTime();
};
byID("time").onpointerup = event => {
  if (dragStart !== null) select(dragged(event));
  dragStart = null;
};
byID("time").onpointercancel = () => dragStart = null;
byID("time").onkeydown = event => {
  if (event.key === "Escape") select(null);
  const direction = {ArrowLeft: -1, ArrowRight: 1}[event.key];
  if (!direction || !whole) return;
  const {start, end, stepMs} = scale(), at = Math.max(start, Math.min(end - stepMs, (selection?.[0] ?? end) + direction * stepMs));
  select([at, at + stepMs]);
};
addEventListener("click", ({target}) => {
  if (target.id === "all") select(null);
  const digest = target.dataset?.digest;
  if (!digest) return;
  if (!openStatements.delete(digest)) openStatements.add(digest);
  showStatements();
  document.querySelector(`[data-digest="${CSS.escape(digest)}"]`)?.focus();
});
addEventListener("change", ({target}) => {
  if (target.name !== "history") return;
  selection = null;
  askWhole();
});
addEventListener("resize", showTime);

// The open stream shows that the browser has an operator's login.
let isAskingActivity = false;
setInterval(async () => {
  if (source.readyState !== EventSource.OPEN || document.hidden || isAskingActivity) return;
  isAskingActivity = true;
  if (Date.now() - wholeAt > Math.min(whole?.step_seconds ?? 2, 300) * 1000) await askWhole();
  try { showBlockers(await ask({})); } catch (error) { show("blockers", `This is not up to date: ${error.message}`); }
  setTimeout(() => isAskingActivity = false, 1500);
}, 500);
