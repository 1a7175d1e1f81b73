// The lists beside the lanes, and all controls. Data reach the page as text only.

const ROWS = 100;
const ENTRIES = 12;

const element = (tag, className, textContent) => Object.assign(document.createElement(tag), { className, textContent });
const lineOf = (event) => `${seconds(event.at)} ${(event.number === null ? "" : `#${event.number}`).padEnd(7)} ${event.text}`;

function showNodes(run, place) {
  const parts = nodesAt(run, place).slice(1).flatMap(({ state, terms, purged, committed }, n) => {
    const from = Math.max(purged + 1, terms.length - ENTRIES);
    const log = element("div", "", `n${n + 1} ${from > 1 ? "… " : ""}`);
    for (let index = from; index < terms.length; index++) {
      const entry = log.appendChild(element("span", index <= committed ? "entry committed" : "entry", `${terms[index] ?? "?"}.${index}`));
      entry.style.background = termColour(terms[index], 0.3);
      entry.title = `term.index, ${index <= committed ? "" : "not "}committed`;
    }
    return [log, element("div", "state", state)];
  });
  byId("states").replaceChildren(...parts);
  const now = run.events[place].at;
  const begun = run.operations.slice(0, firstWhere(run.operations, (it) => it.from > now)).slice(-20);
  const words = (it) => (it.to <= now && it.outcome) || `${it.question} (no answer so far)`;
  byId("operations").replaceChildren(...begun.map((it) => element("div", "", `${seconds(it.from)} c${it.client} ${words(it)}`)));
}

function decided({ chance, branches }) {
  if (!chance.length) return "This page has no curve of chance. It needs the arena world, and at least one branch.";
  const rises = chance.slice(1).map((point, n) => ({ before: chance[n].failed, ...point }));
  const most = rises.reduce((best, it) => (it.failed - it.before >= best.failed - best.before ? it : best), { before: 0, failed: 0 });
  if (most.failed === most.before) return "Every branch fails, even from the start: this failure needs no fault and no luck.";
  return `Failing branches rise most, from ${most.before} to ${most.failed} of ${branches}, at ${lineOf(most.event)}`;
}

function start(run) {
  byId("title").textContent = run.title;
  byId("message").textContent = run.message.join("\n");
  if (!run.events.length) return;
  const [all, end, lanes] = [[...run.events.keys()], run.events.at(-1).at, byId("lanes")];
  const view = { chosen: run.violation ?? all.at(-1), list: run.story };
  if (run.skipped || run.violation === null) {
    const span = `${seconds(run.events[0].at)} to ${seconds(end)}`;
    const textContent = `This page shows a window of the run, ${span}. ${run.skipped} earlier events are left out. report --until moves it.`;
    Object.assign(byId("window"), { hidden: false, textContent });
  }
  byId("decided").textContent = decided(run);
  const look = (from, to) => {
    draw(run, Object.assign(view, { from, to }));
    Object.assign(lanes.dataset, { from, to, chosen: run.events[view.chosen].at });
  };
  const since = (from) => look(from - (end - from) * 0.03, end + (end - from) * 0.08 + 100);
  const zoom = (factor, at = run.events[view.chosen].at) => {
    const span = (view.to - view.from) * factor;
    if (span > 20 && span < 4 * end + 1000) look(at - (at - view.from) * factor, at + (view.to - at) * factor);
  };
  const choose = (place) => {
    const event = run.events[place];
    if (!event) return;
    view.chosen = place;
    const shift = event.at < view.from || event.at > view.to ? event.at - (view.from + view.to) / 2 : 0;
    look(view.from + shift, view.to + shift);
    byId("chosen").textContent = lineOf(event);
    showNodes(run, place);
    const [middle, chain] = [firstWhere(view.list, (at) => at >= place), chainOf(run, place)];
    const row = (at) => {
      const style = at === place ? "chain chosen" : chain.includes(at) ? "chain" : "";
      return Object.assign(element("div", style, lineOf(run.events[at])), { onclick: () => choose(at) });
    };
    byId("events").replaceChildren(...view.list.slice(Math.max(0, middle - ROWS), middle + ROWS).map(row));
    document.querySelector(".chosen")?.scrollIntoView({ block: "nearest" });
  };
  const list = (places) => {
    view.list = places;
    byId("count").textContent = `${places.length} of ${all.length} events`;
    byId("show-story").ariaPressed = places === run.story;
    byId("show-all").ariaPressed = places === all;
    choose(view.chosen);
  };
  const keys = {
    ArrowLeft: () => choose(view.chosen - 1),
    ArrowRight: () => choose(view.chosen + 1),
    ArrowUp: () => choose(view.list.findLast((at) => at < view.chosen)),
    ArrowDown: () => choose(view.list.find((at) => at > view.chosen)),
    c: () => choose(run.events[view.chosen].cause),
    v: () => choose(run.violation),
    "+": () => zoom(0.5),
    "-": () => zoom(2),
    0: () => since(run.events[0].at),
    "/": () => byId("search").focus(),
  };
  document.onkeydown = (press) => {
    const isTyped = press.target === byId("search") && !["ArrowUp", "ArrowDown"].includes(press.key);
    if (isTyped && press.key === "Enter") {
      choose(view.list.find((at) => at > view.chosen) ?? view.list[0]);
      press.target.blur();
    }
    if (isTyped || press.ctrlKey || press.metaKey || press.altKey || !keys[press.key]) return;
    press.preventDefault();
    keys[press.key]();
  };
  byId("search").oninput = () => {
    const wanted = byId("search").value.toLowerCase();
    list(wanted ? all.filter((at) => lineOf(run.events[at]).toLowerCase().includes(wanted)) : run.story);
  };
  byId("show-story").onclick = () => list(run.story);
  byId("show-all").onclick = () => list(all);
  byId("zoom-in").onclick = keys["+"];
  byId("zoom-out").onclick = keys["-"];
  byId("theme").onclick = () => document.documentElement.classList.toggle("flipped");
  let dragged = 0;
  lanes.onwheel = (wheel) => {
    wheel.preventDefault();
    zoom(wheel.deltaY > 0 ? 1.25 : 0.8, view.from + (wheel.offsetX - LEFT) / layout(run, view).scale);
  };
  lanes.onpointerdown = () => { dragged = 0; };
  lanes.onpointermove = ({ buttons, movementX }) => {
    if (!buttons) return;
    dragged += Math.abs(movementX);
    const shift = movementX / layout(run, view).scale;
    look(view.from - shift, view.to - shift);
  };
  lanes.onclick = ({ offsetX, offsetY }) => {
    const { x, y } = layout(run, view);
    const distance = (at) => Math.hypot(x(run.events[at].at) - offsetX, y(run.events[at].node || run.nodes + 1) - offsetY);
    if (dragged < 4) choose(all.reduce((best, at) => (distance(at) <= distance(best) ? at : best)));
  };
  onresize = matchMedia("(prefers-color-scheme: dark)").onchange = () => draw(run, view);
  since(run.events[run.story[0]].at);
  list(run.story);
}

const opened = unpack().then(start);
