// Draws the lanes: roles, faults, messages, operations, and the chance of the failure.

const [LEFT, RIGHT, TOP] = [64, 16, 24];
// More messages than these are a grey area, so only a sample of the ordinary ones is drawn.
const ARROWS_MAX = 3000;

function layout(run, view) {
  const { clientWidth: width, clientHeight: height } = byId("lanes");
  const curve = run.chance.length ? 56 : 0;
  const client = Math.min(20, height / 4 / run.clients.length);
  const lane = (height - TOP - curve - client * run.clients.length) / run.nodes;
  const scale = (width - LEFT - RIGHT) / (view.to - view.from);
  return { width, height, curve, client, lane, scale, x: (at) => LEFT + (at - view.from) * scale, y: (node) => TOP + (node - 0.5) * lane };
}

function draw(run, view) {
  const { width, height, curve, client, lane, scale, x, y } = layout(run, view);
  const canvas = Object.assign(byId("lanes"), { width: width * devicePixelRatio, height: height * devicePixelRatio });
  const pen = canvas.getContext("2d");
  const style = getComputedStyle(canvas);
  const [ink, faint, grid, red, orange, violet, blue] = ["ink", "faint", "line", "core", "source", "fault", "write"].map((name) => style.getPropertyValue(`--${name}`));
  pen.scale(devicePixelRatio, devicePixelRatio);
  Object.assign(pen, { font: "11px sans-serif", textBaseline: "middle" });
  const text = (words, left, top, colour) => { pen.fillStyle = colour; pen.fillText(words, left, top); };
  const line = (points, colour, thickness = 1) => {
    Object.assign(pen, { strokeStyle: colour, lineWidth: thickness }).beginPath();
    points.forEach((point) => pen.lineTo(...point));
    pen.stroke();
  };
  const end = run.events.at(-1).at;
  const band = (from, to, top, tall, colour, labels) => {
    const [left, right] = [Math.max(x(from), LEFT), Math.min(x(Math.min(to, end)), width)];
    if (right < left) return false;
    pen.fillStyle = colour;
    pen.fillRect(left, top, Math.max(right - left, 2), tall);
    const label = tall > 10 && right - left > 12 && labels.find((words) => pen.measureText(words).width < right - left - 4);
    if (label) text(label, left + 3, top + tall / 2, ink);
    return true;
  };
  const arrow = (event, colour, thickness, isNamed) => {
    const [name, to] = event.kind;
    const sent = name === "lost" ? event : ["received", "copy", "dropped"].includes(name) && run.events[event.cause];
    if (!sent || sent.at > view.to) return;
    const from = [x(sent.at), y(sent.node)];
    const tip = name === "lost" ? [from[0] + 8, from[1] + Math.sign(to - sent.node) * lane * 0.4] : [x(event.at), y(event.node)];
    pen.setLineDash(name === "copy" ? [5, 3] : []);
    line([from, tip], colour, thickness);
    pen.setLineDash([]);
    const angle = Math.atan2(tip[1] - from[1], tip[0] - from[0]);
    const barb = (turn) => [tip[0] - 7 * Math.cos(angle + turn), tip[1] - 7 * Math.sin(angle + turn)];
    if (name === "lost" || name === "dropped") text("✕", tip[0] - 4, tip[1], red);
    else line([barb(0.4), tip, barb(-0.4)], colour, thickness);
    if (isNamed) text(sent.kind[2] ?? "", from[0] * 0.6 + tip[0] * 0.4 + 4, from[1] * 0.6 + tip[1] * 0.4, ink);
  };

  const clientTop = (id) => TOP + run.nodes * lane + run.clients.indexOf(id) * client;
  for (let node = 1; node <= run.nodes; node++) text(node > run.machines ? "out" : `n${node}`, 16, y(node), ink);
  if (client > 10) run.clients.forEach((id) => text(`c${id}`, 16, clientTop(id) + client / 2, faint));
  if (curve) text("chance", 16, height - curve / 2, faint);
  pen.rect(LEFT, 0, width, height);
  pen.clip();
  const power = 10 ** Math.floor(Math.log10(100 / scale));
  const tick = [1, 2, 5, 10].find((factor) => factor * power * scale >= 100) * power;
  for (let at = Math.max(0, Math.ceil(view.from / tick)) * tick; at < view.to; at += tick) {
    line([[x(at), TOP - 6], [x(at), height]], grid);
    text(`${at / 1e6}s`, x(at) + 2, 10, faint);
  }
  run.faults.forEach(([from, to, nodes, name], n) => nodes.forEach((node) => {
    const top = y(node) - lane / 2 + 1;
    const isSeen = band(from, to, top, lane - 2, violet + (to > from ? "28" : "ff"), []);
    if (isSeen) text(name, Math.max(x(from), LEFT) + 4, n % 2 ? top + lane - 9 : top + 7, violet);
  }));
  run.roles.forEach((roles, node) => node && roles.forEach(({ at, role, term }, n) => {
    const colour = role === "down" ? grid : termColour(term, { leader: 0.85, follower: 0.2 }[role] ?? 0.5);
    const whileUp = run.hasTerms ? [`${role}, term ${term}`, `${role[0].toUpperCase()}${term}`] : [role === "leader" ? role : "up"];
    const labels = role === "down" ? [node > run.machines ? "the outside" : run.nodes > run.machines ? "down or starting" : role] : whileUp;
    band(at, roles[n + 1]?.at ?? end, y(node) - 9, 18, colour, labels);
  }));
  for (const it of run.operations) {
    // An operation without an answer would cover all later ones of its client.
    const next = !it.outcome && run.operations.find((other) => other.client === it.client && other.from > it.from);
    band(it.from, Math.min(it.to, next ? next.from : Infinity), clientTop(it.client) + 1, client * 0.85, blue + (it.outcome ? "90" : "40"), [it.outcome ?? it.question]);
  }
  const [first, last] = [view.from, view.to].map((at) => firstWhere(run.events, (event) => event.at >= at));
  const every = Math.ceil((last - first + 1) / ARROWS_MAX);
  for (let at = first; at < run.events.length; at += every) arrow(run.events[at], faint + "60", 1, last - first < 120);
  for (const [places, colour] of [[run.story, orange], [chainOf(run, view.chosen), red]]) {
    for (const event of places.map((at) => run.events[at]).filter((it) => it.node)) {
      arrow(event, colour, 1.8, colour === orange && last - first < 200);
      pen.fillStyle = colour;
      pen.fillRect(x(event.at) - 2.5, y(event.node) - 2.5, 5, 5);
    }
  }
  const level = (share) => height - 6 - share * (curve - 14);
  if (curve) [0, 1].forEach((share) => { line([[LEFT, level(share)], [width, level(share)]], grid); text(`${share * 100}%`, width - 34, level(share), faint); });
  line(run.chance.map((point) => [x(point.at), level(point.failed / run.branches)]), red, 2);
  const upright = (place, colour) => line([[x(run.events[place].at), TOP], [x(run.events[place].at), height]], colour);
  upright(view.chosen, ink);
  if (run.violation !== null) {
    upright(run.violation, red);
    text("violation", x(run.events[run.violation].at) + 4, TOP + 6, red);
  }
}
