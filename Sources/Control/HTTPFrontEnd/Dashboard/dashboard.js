"use strict";
// What nodes tell gets into the page as text alone: names of tables and users are anybody's to choose.

const HOUR = 3600000, SILENT_MS = 1200, AGAIN_MS = 2000;
const SIGNS = {well: "✓", warning: "▲", critical: "✕"};
const ROLES = {leader: "master", replica: "slave"};
const DASHES = ["none", "7 3", "2 3", "9 3 2 3"];
// Routine, and parts of an incident that another event tells as a whole.
const STEPS = ["receiving from the master", "serving as master", "changing the master", "no longer master", "serving again", "joined the cluster",
  "an operator's command", "a backup job has ended", "another value of replication.acks is in force"];
// A sample is [time, its length in ms, statements, transactions, p99 in µs, lag in ms].
const PLOTS = [
  ["Statements a second, by the node that clients asked", s => s[2] * 1000 / s[1], count, mean],
  ["Transactions applied a second", s => s[3] === null ? null : s[3] * 1000 / s[1], count, mean],
  ["Latency of statements, p99", s => s[4] === null ? null : s[4] / 1000, duration, Math.max],
  ["Lag behind the master", s => s[5], duration, Math.max],
];

let cluster = null, events = [], heardAt = Date.now(), source = null, limited = "";
const samples = new Map(), answeredAt = new Map();

// MARK: Words

function count(n) { return n >= 10000 ? `${+(n / 1000).toPrecision(3)} k` : `${n >= 10 ? Math.round(n) : +n.toFixed(1)}`; }
function duration(ms) { return ms >= 48 * HOUR ? `${Math.round(ms / 24 / HOUR)} days` : ms >= 2 * HOUR ? `${Math.round(ms / HOUR)} h` : ms >= 120000 ? `${Math.round(ms / 60000)} min` : ms >= 1000 ? `${+(ms / 1000).toPrecision(3)} s` : `${+ms.toPrecision(3)} ms`; }
function sentence(text) { return text.charAt(0).toUpperCase() + text.slice(1) + (text.endsWith(".") ? "" : "."); }
function size(bytes) {
  const [unit, factor] = [["TiB", 2 ** 40], ["GiB", 2 ** 30]].find(([, factor]) => bytes >= factor) ?? ["MiB", 2 ** 20];
  return `${+(bytes / factor).toPrecision(3)} ${unit}`;
}
function clock(time) {
  const date = new Date(time), day = date.toDateString() === new Date().toDateString() ? "" : date.toLocaleDateString() + " ";
  return day + date.toTimeString().slice(0, 8);
}
const isChange = event => event.event === "failover" || event.event === "switchover";

// MARK: Elements

const byID = id => document.getElementById(id);
function make(tag, attributes, ...children) {
  const isDrawn = ["svg", "path", "line", "text", "rect", "title"].includes(tag);
  const element = isDrawn ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.flat(2).filter(Boolean));
  return element;
}

// Changes only what differs, so that focus, selections and screen readers are left alone.
function patch(old, next) {
  const wanted = [...next.childNodes];
  wanted.forEach((child, index) => {
    const there = old.childNodes[index];
    if (!there) old.append(child);
    else if (there.cloneNode().isEqualNode(child.cloneNode())) patch(there, child);
    else there.replaceWith(child);
  });
  while (old.childNodes.length > wanted.length) old.lastChild.remove();
}
function show(id, ...children) { patch(byID(id), make("div", {}, ...children)); }
// Nodes on one machine differ only in their ports.
function nodeName(id) {
  const host = node => node.address?.replace(/:\d+$/, ""), node = cluster?.members.find(node => node.name == id);
  if (!node?.address) return `node ${id}`;
  return `node ${id} (${cluster.members.some(other => other !== node && host(other) === host(node)) ? node.address : host(node)})`;
}
const title = id => "N" + nodeName(id).slice(1);
function link(node) { return /^https?:\/\//.test(node.api_url) ? make("a", {href: node.api_url}, title(node.name)) : title(node.name); }

// MARK: The cluster

function showVerdict(level, words) {
  byID("banner").className = `card ${level}`;
  show("verdict", `${SIGNS[level]} ${words}`);
  document.title = `${SIGNS[level]} ${cluster?.scope ?? "ddbnode"}: ${words}`;
}

function showCluster() {
  document.body.classList.remove("stale");
  showVerdict(cluster.level, cluster.verdict);
  show("title", `ddbnode · ${cluster.scope}`);
  show("source", `as ${nodeName(cluster.told_by)} sees it · ${clock(heardAt)}`);
  show("problems", cluster.members.filter(node => node.problem).map(node => make("p", {}, make("b", {}, `${title(node.name)} ${node.problem}.`))));
  show("notes", [...cluster.notes, ...cluster.sites.map(site => site.if_lost)].map(note => make("p", {}, note)));
  show("limited", limited);
  show("nodes", cluster.members.map(card));
  showBackups(cluster.backups);
  byID("gateway-section").style.display = cluster.gateways.length ? "block" : "none";
  show("gateways", cluster.gateways.map(gateway =>
    make("p", {}, make("b", {}, gateway.name), `${gateway.address ? ` at ${gateway.address}` : ""}: ${gateway.clients} clients, version ${gateway.version}`)));
  const last = events.findLast(isChange), ago = last && Math.max(1000, Date.now() - Date.parse(last.time));
  show("change", last && `Earlier, at ${clock(last.time)} (${duration(ago - ago % 1000)} ago): ${last.event} to ${nodeName(last.details.to)}, ` +
    `${duration(+last.details.without_writes_ms)} without writes, since ${last.details.why?.split(":")[0]}.`);
}

function showBackups(backups) {
  const when = time => time ? `${clock(time)}, ${duration(Math.max(1, Math.floor((Date.now() - Date.parse(time)) / 1000)) * 1000)} ago` : "none yet";
  if (!backups) return show("backups", make("p", {class: "quiet"}, "No master reports backups. ", make("code", {}, "ddbnode backup enable"), " turns them on."));
  const facts = [["earliest restorable moment", backups.first_restorable], ["latest restorable moment", backups.last_restorable], ["last drill", backups.last_drill]];
  show("backups", make("dl", {}, facts.map(([name, time]) => [make("dt", {}, name), make("dd", {}, when(time))])));
}

function showSilence() {
  document.body.classList.add("stale");
  showVerdict("critical", `${cluster ? `Node ${cluster.told_by}` : "The node"}, which serves this page, does not answer.`);
  const others = cluster?.members.filter(node => node.name != cluster.told_by && node.api_url) ?? [];
  show("problems", `All below is as it was at ${clock(heardAt)}. The others may be fine. `, others.map(node => [link(node), " "]));
}

function card(node) {
  const level = !node.problem ? "well" : node.state === "unreachable" ? "critical" : "warning";
  const master = cluster.members.find(other => other.role === "leader" && other.timeline === node.timeline);
  const work = node.role === "leader" ? "takes the writes" : node.role === "witness" ? "votes" : master ? `follows ${nodeName(master.name)}` : "serves reads";
  if (level !== "critical") answeredAt.set(node.name, heardAt);
  const facts = [["address", node.address], ["site", cluster.members.some(other => other.site !== node.site) ? node.site : null], ["vote", node.non_voter ? "none" : null],
    ["last seen", level === "critical" && answeredAt.has(node.name) ? clock(answeredAt.get(node.name)) : null],
    ["SQL at", node.master_port || (node.port && `${node.host}:${node.port}`)],
    ["clients", node.clients], ["lag", node.lag_ms == null ? null : duration(node.lag_ms)],
    ["disk free", node.disk_size_bytes ? `${size(node.disk_free_bytes)} of ${size(node.disk_size_bytes)}` : null],
    ["version", node.version], ["MariaDB", node.database_version?.split("-")[0]]];
  const progress = node.progress?.replace(cluster.backups?.summary ?? "", "").trim();
  return make("article", {class: `card ${level}`},
    make("header", {}, make("h3", {}, link(node)), make("span", {class: `role ${node.role}`}, ROLES[node.role] ?? node.role)),
    make("p", {class: "level"}, `${SIGNS[level]} ${node.problem ?? work}`),
    make("dl", {}, facts.filter(fact => fact[1] != null).map(([name, value]) => [make("dt", {}, name), make("dd", {}, `${value}`)])),
    progress ? make("p", {}, "↻ " + progress.replace(/(\d+) bytes/g, (_, bytes) => `${(bytes / 1048576).toFixed(1)} MiB`))
      : node.problem && make("p", {class: "quiet"}, node.health));
}

// MARK: Plots

function showPlots() {
  const series = [...samples].sort((a, b) => a[0] - b[0]);
  if (!series.length || document.hidden) return;
  const end = Math.max(...series.map(([, all]) => all.at(-1)[0])), first = Math.min(...series.map(([, all]) => all[0][0]));
  const start = end - Math.min(document.querySelector("[name=minutes]:checked").value * 60000, Math.max(60000, end - first));
  const width = document.querySelector(".plot")?.getBoundingClientRect().width;
  show("plots", PLOTS.map(plot => figure(plot, series, start, end, width || 300)));
  if (width === undefined) showPlots();
}

// An hour has more samples than a plot has pixels, and to draw them all keeps a slow browser from showing news. Gaps stay.
function thinned(points, stepMs, merge) {
  const groups = [];
  points.forEach(([time, n], i) => {
    if (n === null) return;
    const goesOn = i > 0 && points[i - 1][1] !== null && time - points[i - 1][0] < 5000;
    if (!goesOn || Math.floor(time / stepMs) !== Math.floor(points[i - 1][0] / stepMs)) groups.push([]);
    groups.at(-1).push([time, n, goesOn]);
  });
  return groups.map(group => [group.at(-1)[0], merge(...group.map(point => point[1])), group[0][2]]);
}
function mean(...values) { return values.reduce((sum, n) => sum + n) / values.length; }

function figure([title, value, words, merge], series, start, end, width) {
  const lines = series.map(([name, all]) => [name, all.filter(s => s[0] >= start).map(s => [s[0], value(s)])]);
  const most = lines.flatMap(([, points]) => points).reduce((most, point) => Math.max(most, point[1]), 1);
  const top = [1, 2, 4, 6, 10].map(step => step * 10 ** Math.floor(Math.log10(most))).find(step => step >= most);
  const x = time => (52 + (time - start) / (end - start) * (width - 56)).toFixed(1), y = n => (110 - n / top * 92).toFixed(1);
  const pen = name => ({stroke: `var(--s${(name - 1) % 4})`, "stroke-dasharray": DASHES[(name - 1) % 4]});
  const stepMs = 2 ** Math.ceil(Math.log2((end - start) / width * 2));
  const path = points => thinned(points, stepMs, merge).map(([time, n, goesOn]) => goesOn ? `L${x(time)} ${y(n)}` : `M${x(time) - 1} ${y(n)}h2`).join("");
  const now = points => points.length && end - points.at(-1)[0] < 5000 && points.at(-1)[1] !== null ? words(points.at(-1)[1]) : "–";
  const changes = events.filter(isChange).map(event => [Date.parse(event.time), event.event]).filter(([time]) => time >= start && time <= end);
  // Those that stand close together share a label.
  const isApart = i => !i || i === changes.length || x(changes[i][0]) - x(changes[i - 1][0]) > 64;
  const together = i => isApart(i + 1) ? 1 : 1 + together(i + 1);
  return make("figure", {class: "card"}, make("h3", {}, title),
    make("svg", {class: "plot", role: "img", "aria-label": `${title}: at most ${words(most)}`},
      [0, top / 2, top].map(n => [make("line", {x1: 52, x2: width, y1: y(n), y2: y(n), stroke: "var(--line)"}),
        make("text", {x: 47, y: +y(n) + 4, "text-anchor": "end"}, words(n))]),
      [[start, "start"], [(start + end) / 2, "middle"], [end, "end"]].map(([time, side]) => make("text", {x: x(time), y: 126, "text-anchor": side}, clock(time))),
      changes.map(([time, name], i) => [make("line", {x1: x(time), x2: x(time), y1: 2, y2: 110, stroke: "var(--quiet)"}),
        isApart(i) && make("text", {x: Math.max(64, x(time) - 3), y: 11, "text-anchor": "end"}, together(i) > 1 ? `${together(i)} changes` : name)]),
      lines.map(([name, points]) => make("path", {d: path(points), ...pen(name)}))),
    make("figcaption", {class: "legend"}, lines.map(([name, points]) =>
      make("span", {}, make("svg", {width: 26, height: 8, "aria-hidden": true}, make("path", {d: "M0 4h22", ...pen(name)})), `${nodeName(name)}: ${now(points)}`))));
}

// MARK: Lists

function showEvents() {
  const shown = events.filter(event => byID("steps").checked || !STEPS.includes(event.event)).reverse();
  show("events", shown.map(event => make("p", {}, make("time", {datetime: event.time}, clock(event.time)),
    make("span", {class: "quiet"}, nodeName(event.node)), make(isChange(event) ? "b" : "span", {}, sentence(event.summary)))));
}

// MARK: The connection

const place = path => new URL(path, location.origin + location.pathname);
const takers = {
  waiting() {},
  cluster(data) { cluster = data; limited = ""; showCluster(); },
  history(data) { events = data; showEvents(); },
  samples({node, rows}) {
    const fresh = rows.map(row => row.map(text => text === null ? null : +text));
    samples.set(node, (samples.get(node) ?? []).filter(s => s[0] < fresh[0][0] && s[0] > fresh.at(-1)[0] - HOUR).concat(fresh));
    if (fresh.length > 2) showPlots();
  },
};

let openedAt = 0, isAsking = false, isRefused = false;
function connect() {
  source?.close();
  source = new EventSource(place("live"));
  openedAt = Date.now();
  for (const [name, take] of Object.entries(takers)) source.addEventListener(name, message => { heardAt = Date.now(); take(JSON.parse(message.data)); });
  source.onerror = () => {
    if (source.readyState === EventSource.CLOSED) explain();
    else if (!limited && !isRefused) showSilence();
    source.close();
  };
}

// An EventSource does not tell why it was turned away. Who is no operator is not asked for a password again and again.
async function explain() {
  isRefused = true;
  try {
    const answer = await fetch(place("live"));
    isRefused = answer.status === 401 || answer.status === 403;
    document.body.classList.toggle("visitor", isRefused);
    if (answer.ok) answer.body.cancel();
    else if (!isRefused) limited = `Plots, events and statements are not up to date: ${(await answer.json()).error}`;
  } catch { isRefused = false; }
}

// What anybody may know, also while the database that knows the accounts is down.
async function askCluster() {
  isAsking = true;
  try {
    cluster = await (await fetch(place("cluster"), {signal: AbortSignal.timeout(AGAIN_MS)})).json();
    heardAt = Date.now();
    showCluster();
  } catch { showSilence(); }
  setTimeout(() => isAsking = false, 750);
}

setInterval(() => {
  const now = Date.now(), isOpen = source.readyState === EventSource.OPEN, silentMs = now - Math.max(heardAt, openedAt);
  if (isOpen && silentMs > SILENT_MS) showSilence();
  if (!isOpen && !isAsking) askCluster();
  if (isOpen ? silentMs > 5 * AGAIN_MS : source.readyState === EventSource.CLOSED && !isRefused && now - openedAt > AGAIN_MS) connect();
}, 200);
setInterval(showPlots, 2000);
for (const name of ["resize", "change", "visibilitychange"]) addEventListener(name, () => { showPlots(); showEvents(); });
connect();
