// Unpacks the run, and derives roles and logs from its events. Times are microseconds.
"use strict";

const byId = (id) => document.getElementById(id);
const seconds = (us) => `${(us / 1e6).toFixed(6)}s`;
const termColour = (term, alpha) => `hsl(${(term * 67 + 80) % 360} 65% 50% / ${alpha})`;

// The first place in a list at which a condition holds that also holds at all later ones.
function firstWhere(list, holds) {
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(list[middle])) high = middle;
    else low = middle + 1;
  }
  return low;
}

async function unpack() {
  const text = atob(JSON.parse(byId("data").textContent));
  const bytes = new Uint8Array(text.length).map((_, at) => text.charCodeAt(at));
  const run = await new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
  run.events = run.events.map(([at, number, node, kind, cause, text, state]) => ({ at, number, node, kind, cause, text, state }));
  run.operations = run.operations.map(([from, to, client, question, outcome]) => ({ from, to, client, question, outcome }));
  run.operations.sort((one, other) => one.from - other.from);
  run.clients = [...new Set(run.operations.map((it) => it.client))].sort((one, other) => one - other);
  run.before = run.before.map(([node, kind]) => ({ at: 0, node, kind }));
  run.roles = Array.from({ length: run.nodes + 1 }, () => [{ at: 0, role: "down", term: 0 }]);
  for (const { at, node, kind: [name, term, role] } of run.before.concat(run.events)) {
    const now = { role, term: run.roles[node].at(-1).role, recovered: "follower", stopped: "down" }[name];
    if (now) run.roles[node].push({ at, role: now, term });
  }
  run.hasTerms = run.roles.flat().some((it) => it.term > 0);
  // A branch begins behind a whole step, so the step's events at this instant belong to its point.
  const numbered = run.events.filter((event) => event.number !== null);
  run.chance = run.chance.map(([number, failed]) => {
    const event = numbered[firstWhere(numbered, (it) => it.number >= number)] ?? numbered.at(-1);
    return { at: event.at, event, failed };
  });
  return run;
}

// Each node after an event: its state in words, its commit index, and the term of each entry behind `purged`.
function nodesAt(run, place) {
  const nodes = run.roles.map(() => ({ state: "", terms: [], purged: 0, committed: 0 }));
  const follow = ({ node, state, kind: [name, first, second] }) => {
    const it = nodes[node];
    const endWith = (term, index) => { it.terms.length = index; it.terms[index] = term; };
    it.state = state ?? it.state;
    if (name === "appended" || name === "replaced") endWith(first, second);
    if (name === "replaced") it.purged = second;
    if (name === "recovered") { endWith(...second); it.committed = 0; it.purged = Math.min(it.purged, second[1]); }
    if (name === "truncated") it.terms.length = first + 1;
    if (name === "purged" || name === "committed") it[name] = first;
  };
  run.before.forEach(follow);
  for (let at = 0; at <= place; at++) follow(run.events[at]);
  // A state is known only at the end of a step, so all events of the step show that one.
  const { at, node } = run.events[place];
  const ending = run.events.slice(place, firstWhere(run.events, (it) => it.at > at)).find((it) => it.node === node && it.state);
  if (ending) nodes[node].state = ending.state;
  return nodes;
}

// An event and its causes, the nearest one first.
function chainOf(run, place) {
  const chain = [];
  for (let at = place; at !== null && chain.length < 40; at = run.events[at].cause) chain.push(at);
  return chain;
}
