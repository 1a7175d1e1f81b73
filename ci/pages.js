// Uses the page of a run as a person does. `ci/pages` appends this to each page, and reads the console.
opened.then(() => {
  const demand = (holds, expected) => { if (!holds) throw new Error(`expected ${expected}`); };
  const press = (key) => {
    document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
    return byId("chosen").textContent;
  };
  const [lanes, violation] = [byId("lanes"), byId("chosen").textContent];
  const { from, to, chosen } = lanes.dataset;
  const row = document.querySelector("#events .chosen").getBoundingClientRect();
  demand(byId("title").textContent.includes("is violated") && byId("message").textContent, "the violation in words");
  demand(+from < +chosen && +chosen < +to && row.top > 0 && row.bottom <= innerHeight, "the violation in view");
  demand(lanes.getContext("2d").getImageData(0, 0, lanes.width, lanes.height).data.some(Boolean), "a picture");
  demand(byId("states").textContent.includes(" term "), "the states of the nodes");
  demand(press("ArrowLeft") !== violation && press("ArrowRight") === violation, "a step back and forward");
  demand(press("ArrowUp") !== violation && press("v") === violation, "a step in the story, and the way back");
  press("+");
  demand(lanes.dataset.to - lanes.dataset.from < to - from, "a zoom");
  Object.assign(byId("search"), { value: "N1 STARTS (boot 1)" }).dispatchEvent(new Event("input"));
  demand(byId("events").children.length === 1, "one hit of the search");
  console.log("the page works");
});
