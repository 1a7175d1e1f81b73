//! The demands on the `--help` of both programs, for their tests.

/// The maximum number of columns of a line.
const WIDTH: usize = 100;

/// Lists the lines that are too long, the commands without an example, and the examples that the
/// program would refuse.
pub fn faults<P: clap::Parser>() -> Vec<String> {
    let mut program = P::command();
    program.build();
    let (mut commands, mut faults) = (vec![program], Vec::new());

    while let Some(mut command) = commands.pop() {
        let help = command.render_long_help().to_string();
        faults.extend(
            help.lines()
                .filter(|line| line.chars().count() > WIDTH)
                .map(|line| format!("too long: {line}")),
        );

        let below_heading = help.lines().skip_while(|line| !line.starts_with("Example")).skip(1);
        let examples = Vec::from_iter(below_heading.take_while(|line| !line.is_empty()));
        if examples.is_empty() {
            faults.push(format!("no example: {}", command.get_name()));
        }
        faults.extend(examples.iter().filter_map(|example| {
            Some(P::try_parse_from(example.split_whitespace()).err()?.to_string())
        }));

        commands.extend(
            command
                .get_subcommands()
                .filter(|it| !it.is_hide_set() && it.get_name() != "help")
                .cloned(),
        );
    }
    faults
}
