//! The promises of `docs/linux.md` that need faults or several runs.

use super::{expect, with};

const SEARCH: &str = "--seeds 500 --fail-fast --shrink 0";

#[test]
fn the_default_disk_shows_known_bugs_and_passes_their_corrections() {
    let Some(folder) = with("stores", "stores") else { return };
    let seeds = squall_effort::pick(2, 20);
    for (bug, scenario) in [
        ("header-before-data", "crashes"),
        ("dsync-of-header", "crashes"),
        ("msync-of-header", "crashes"),
        ("rename-without-fsync", "crashes"),
        ("rename-without-folder", "crashes"),
        ("repeated-fsync", "disks"),
        ("sparse-reserve", "disks"),
    ] {
        let run = format!("run programs/{scenario} --once --node './stores {bug}");
        expect(&folder, &format!("{run}' {SEARCH}"), 10, "the store is wrong");
        expect(&folder, &format!("{run} fixed' --seeds {seeds}"), 0, "pass");
    }
}

#[test]
fn unsynced_stores_and_attributes_outlive_a_kill_and_a_late_power_loss() {
    let Some(folder) = with("stores", "ages") else { return };
    for (fault, at, code) in [("Kill", 1, 0), ("PowerLoss", 36, 0), ("PowerLoss", 29, 10)] {
        let fault = format!(r#"(when: At("{at}s"), lasts: "10ms", what: {fault}(All))"#);
        let scenario =
            format!(r#"Scenario(nodes: 1, safety: "37s", clients: [Kv()], faults: [{fault}])"#);
        folder.write("late.ron", &scenario);
        let seeds = if code == 0 { "--seeds 5" } else { SEARCH };
        expect(&folder, &format!("run late.ron --once {seeds} --node './stores idle'"), code, "");
    }
}

#[test]
fn a_record_names_its_disk_and_an_older_one_means_ordered() {
    let Some(folder) = with("counter", "disks") else { return };
    expect(
        &folder,
        &format!("run programs/short {SEARCH} --node './counter alone no-sync'"),
        10,
        "",
    );
    let record = format!("seeds/{}", folder.list("seeds")[0]);
    expect(&folder, &format!("replay {record}"), 10, "--file-system linux");
    folder.write("old.ron", folder.read(&record).replace(" --file-system linux", ""));
    expect(&folder, "replay old.ron --node ./missing", 2, "--file-system ordered");
}

#[test]
fn written_bytes_arrive_after_an_exit_and_writes_can_be_short() {
    let Some(folder) = with("message", "message") else { return };
    folder.write(
        "lossy.ron",
        r#"Scenario(nodes: 1, safety: "3s", clients: [Kv(count: 1)], network: (loss_ppm: 20_000))"#,
    );
    for (server, client, options, code) in [
        ("take", "send", "--seeds 3", 0),
        ("send", "take", "--seeds 3 --may-exit 0", 0),
        ("take", "haste", SEARCH, 10),
    ] {
        let programs =
            format!("--node './message {server} 0.0.0.0' --client './message {client} {{host}}'");
        expect(&folder, &format!("run lossy.ron --once {options} {programs}"), code, "");
    }
}

#[test]
fn an_added_print_keeps_the_order_of_threads() {
    let Some(folder) = with("misfit", "prints") else { return };
    let order = |seed, argument| {
        let line =
            format!("replay calm.ron --seed {seed} --trace --node './misfit race {argument}'");
        let trace = expect(&folder, &line, 0, "order=").out;
        trace.lines().find_map(|line| Some(line.split_once("order=")?.1.to_owned()))
    };
    let plain = [1, 2, 3].map(|seed| order(seed, ""));
    assert_eq!(plain, [1, 2, 3].map(|seed| order(seed, "debug")));
    assert_ne!(plain[0], plain[1]);
}

#[test]
fn a_script_starts_a_server_and_its_mistakes_are_named() {
    let Some(folder) = with("counter", "scripts") else { return };
    folder.write(
        "start",
        "#!/bin/sh\n./counter serve well &\necho \"$$ has started $!\" | cat\nwait $!\n",
    );
    let programs = format!("--file counter --node ./start {}", super::CLIENT);
    expect(&folder, &format!("run programs/crashes --seeds 1 {programs}"), 0, "pass");
    let trace =
        expect(&folder, &format!("replay programs/short --seed 1 --trace {programs}"), 0, "pass");
    assert!(trace.out.contains("] executes ./counter serve well") && trace.out.contains("n1 cat["));
    assert_eq!(folder.list(""), ["calm.ron", "counter", "start"]);

    folder.write("start", "#!/bin/sh\n./counter serve well &\n");
    expect(&folder, &format!("run {programs}"), 12, "keep a server in the foreground");
    let alone = "run programs/short --seeds 1 --shrink 0 --file counter --node ./start";
    expect(&folder, &format!("{alone} --strict"), 15, "ends with the first process");

    // Without arguments, the program crashes.
    folder.write("start", "#!/bin/sh\ncd \"$(dirname \"$0\")\"\n./counter | cat\n");
    expect(&folder, alone, 0, "child (counter dies of SIGSEGV)");
    folder.write("start", "#!/bin/sh\n./counter\n");
    expect(&folder, &format!("{alone} --may-exit 139"), 12, "counter, which dies of SIGSEGV");

    folder.write("start", "#!/bin/sh\r\nexec ./counter serve well\r\n");
    expect(&folder, "run --node ./start", 2, "start:1: found a line that ends with CR LF");
    expect(&folder, "run --node 'sh -c ./counter'", 12, "`--file ./counter` puts it there");
}
