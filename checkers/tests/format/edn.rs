//! EDN: the forms in which Jepsen writes histories.

use super::{judge, read};
use squall_checkers::format::{ReadOptions, read_all};
use squall_checkers::history::Outcome;
use squall_checkers::model::append_list::AppendList;
use squall_checkers::model::cas_register::{Action, CasRegister, Output};
use squall_checkers::model::kv::Kv;
use squall_checkers::model::lock::Lock;
use squall_checkers::model::owned_lock::OwnedLock;
use squall_checkers::model::queue::Queue;
use squall_checkers::model::register::Register;
use squall_checkers::model::set::Set;

const MAPS: &str = r"{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}
";

#[test]
fn maps_stand_alone_in_a_vector_in_a_list_or_as_records() {
    let register = Register::default();
    let plain = read(&register, MAPS).unwrap();
    assert_eq!((plain.history.operations().len(), plain.lines.clone()), (2, vec![1, 3]));
    for wrapped in [
        format!("[{MAPS}]"),
        format!("; a comment\n ( {MAPS} ; another\n )\n#_ [discarded #_ twice {{}} ]"),
        MAPS.replace(
            '{',
            "#jepsen.history.Op{:index-of-nothing 3.5, :error [\"a\\u00e9\\n\" \\x #{1 2} 1/2], ",
        ),
        format!("[{}]", MAPS.replace('{', "#knossos.op.Op {")),
    ] {
        let recorded =
            read(&register, &wrapped).unwrap_or_else(|error| panic!("{error}\n{wrapped}"));
        assert_eq!(recorded.history, plain.history, "{wrapped}");
    }
}

#[test]
fn what_never_returned_or_ended_in_info_is_unknown_and_what_failed_did_not_happen() {
    let recorded = read(
        &CasRegister::default(),
        "{:process 0, :type :invoke, :f :write, :value 1}
         {:process 0, :type :info, :f :write, :value 1, :error :timeout}
         {:process 5, :type :invoke, :f :cas, :value [1 2]}
         {:process 5, :type :fail, :f :cas, :value [1 2]}
         {:process :nemesis, :type :info, :f :start, :value nil}
         {:process 6, :type :invoke, :f :cas, :value [nil 4]}",
    )
    .unwrap();

    let outcomes: Vec<_> =
        recorded.history.operations().iter().map(|operation| operation.outcome.clone()).collect();
    assert_eq!(outcomes, [Outcome::Unknown, Outcome::Fail, Outcome::Unknown]);
    assert!(matches!(
        &recorded.history.operations()[2].input.action,
        Action::Cas { expected: None, .. }
    ));
    assert_eq!(recorded.skipped, 1);
}

#[test]
fn a_cas_that_is_ok_matched() {
    let file = |last| {
        format!(
            "{{:process 0, :type :invoke, :f :write, :value 1}} {{:process 0, :type :ok, :f :write}}
             {{:process 0, :type :invoke, :f :cas, :value [1 2]}} {{:process 0, :type :ok, :f :cas, :value [1 2]}}
             {{:process 0, :type :invoke, :f :read}} {{:process 0, :type :ok, :f :read, :value {last}}}"
        )
    };
    let model = CasRegister::default();
    assert!(judge(&model, &file("2")) && !judge(&model, &file("1")));
    let recorded = read(&model, &file("2")).unwrap();
    assert_eq!(recorded.history.operations()[1].outcome, Outcome::Ok(Output::Changed(true)));
}

#[test]
fn keys_stand_under_key_or_as_tuples() {
    let model = CasRegister::default();
    let file = "{:process 0, :type :invoke, :f :write, :value [\"x\" 1]}
        {:process 0, :type :ok, :f :write, :value [\"x\" 1]}
        {:process 0, :type :invoke, :f :cas, :value [\"x\" [1 2]]}
        {:process 0, :type :ok, :f :cas, :value [\"x\" [1 2]]}
        {:process 0, :type :invoke, :f :read, :value [\"y\" nil]}
        {:process 0, :type :ok, :f :read, :value [\"y\" nil]}
        {:process 0, :type :invoke, :f :read, :key \"x\", :value nil}
        {:process 0, :type :ok, :f :read, :key \"x\", :value 2}";

    assert!(judge(&model, file));
    assert!(!judge(&model, &file.replace("[\"y\" nil]", "[\"x\" nil]")));
    let lists = "{:process 0, :type :invoke, :f :append, :value [7 1]}
        {:process 0, :type :ok, :f :append, :value [7 1]}
        {:process 0, :type :invoke, :f :append, :value [8 2]}
        {:process 0, :type :ok, :f :append, :value [8 2]}
        {:process 0, :type :invoke, :f :read, :value [7 nil]}
        {:process 0, :type :ok, :f :read, :value [7 [1]]}";
    assert!(judge(&AppendList, lists));

    let plain = "{:process 0, :type :invoke, :f :append, :value 1} {:process 0, :type :ok, :f :append, :value 1}
        {:process 0, :type :invoke, :f :append, :value 2} {:process 0, :type :ok, :f :append, :value 2}
        {:process 0, :type :invoke, :f :read} {:process 0, :type :ok, :f :read, :value [1 2]}";
    assert!(judge(&AppendList, plain) && !judge(&AppendList, &plain.replace("[1 2]", "[2 1]")));
}

#[test]
fn queues_sets_locks_and_stores() {
    let queue = |value| {
        format!(
            "{{:process 0 :type :invoke :f :dequeue}} {{:process 0 :type :fail :f :dequeue :error :empty}}
             {{:process 0 :type :invoke :f :enqueue :value 5}} {{:process 0 :type :ok :f :enqueue :value 5}}
             {{:process 0 :type :invoke :f :dequeue :value nil}} {{:process 0 :type :ok :f :dequeue :value {value}}}"
        )
    };

    assert!(
        judge(&Queue, &queue("5")) && !judge(&Queue, &queue("6")) && !judge(&Queue, &queue("nil"))
    );
    let set = |value| {
        format!(
            "{{:process 0 :type :invoke :f :add :value 5}} {{:process 0 :type :ok :f :add :value 5}}
             {{:process 0 :type :invoke :f :read :value nil}} {{:process 0 :type :ok :f :read :value {value}}}"
        )
    };
    assert!(judge(&Set, &set("#{5}")) && judge(&Set, &set("[5]")) && !judge(&Set, &set("#{}")));

    let mutex = |f| {
        format!(
            "[{{:type :invoke, :f :acquire, :process 3, :time 3, :index 2}}
              {{:type :ok, :f :acquire, :process 3, :time 3, :index 3}}
              {{:type :invoke, :f :{f}, :process 4, :time 9, :index 4}}
              {{:type :ok, :f :{f}, :process 4, :time 10, :index 5}}]"
        )
    };

    assert!(judge(&Lock, &mutex("release")) && !judge(&Lock, &mutex("acquire")), "a second holder");
    let store = |value| {
        format!(
            "{{:process 0, :type :invoke, :f :get, :key \"7\", :value nil}}
             {{:process 0, :type :ok, :f :get, :key \"7\", :value \"\"}}
             {{:process 0, :type :invoke, :f :append, :key \"7\", :value \"x 0 y\"}}
             {{:process 0, :type :ok, :f :append, :key \"7\", :value \"x 0 y\"}}
             {{:process 1, :type :invoke, :f :get, :key \"7\", :value nil}}
             {{:process 1, :type :ok, :f :get, :key \"7\", :value {value}}}"
        )
    };
    assert!(judge(&Kv, &store("\"x 0 y\"")) && !judge(&Kv, &store("\"\"")));
}

/// In a completed history, the invocation already contains the result.
#[test]
fn a_read_may_be_filled_in_when_it_begins() {
    let file = "[{:process 4, :type :invoke, :f :write, :value 2} {:process 4, :type :ok, :f :write, :value 2}
        {:process 14, :type :invoke, :f :read, :value 2} {:process 14, :type :ok, :f :read, :value 2}]";
    assert!(judge(&CasRegister::default(), file));
}

#[test]
fn times_of_two_processes_may_be_swapped_a_little_and_the_order_of_the_maps_counts() {
    let file = |process, time: i64, began: i64| {
        format!(
            "{{:process 0, :type :invoke, :f :write, :value 1, :time {began}}}
             {{:process 0, :type :ok, :f :write, :value 1, :time {}}}
             {{:process {process}, :type :invoke, :f :read, :time {}}}
             {{:process {process}, :type :ok, :f :read, :value nil, :time {}}}",
            began + 1_000_000,
            began + time,
            began + 2_000_000,
        )
    };

    let register = Register::default();
    // The same check early and late in a run.
    for began in [0, 1_000_000_000_000] {
        assert!(
            !judge(&register, &file(1, -100_000, began)),
            "the read began after the write, whatever the clock says"
        );
        assert!(!judge(&register, &file(1, -900_000_000, began)));

        let too_early = read(&register, &file(1, -1_000_000_000, began)).unwrap_err().to_string();
        let latest = began + 1_000_000;
        let expected = format!(
            "file:3:14: found `:time` {}, expected {latest}, the latest so far, or at most a \
             second before; ",
            latest - 1_001_000_000
        );
        assert!(too_early.starts_with(&expected), "{too_early}");

        let backwards = read(&register, &file(0, 999_999, began)).unwrap_err().to_string();
        let expected = format!(
            "found `:time` {}, expected {latest}, when this process was last seen, or later",
            latest - 1
        );
        assert_eq!(backwards, format!("file:3:14: {expected}"));
    }
}

#[test]
fn operations_that_nobody_numbered_have_the_index_minus_one() {
    let file = MAPS.replace("{:", "{:index -1, :");
    assert!(judge(&Register::default(), &file));
}

/// Jepsen's workers report such events, and so do generators that log.
#[test]
fn an_info_of_a_process_that_has_nothing_open_is_no_operation() {
    let file = format!(
        "{{:process 7, :type :info, :f :log, :value \"never invoked anything\"}}
         {MAPS}
         {{:process 0, :type :info, :f :write, :value 9}}
         {{:process 0, :type :info}}
         {{:process 0, :type :invoke, :f :read}} {{:process 0, :type :ok, :f :read, :value 1}}"
    );
    let runs =
        read_all(&Register::default(), "file", file.as_bytes(), &ReadOptions::default()).unwrap();
    assert_eq!((runs[0].recorded.history.operations().len(), runs[0].recorded.skipped), (3, 3));
    let said: Vec<_> =
        runs[0].annotations.iter().map(|one| (&*one.by, &*one.what, one.line)).collect();
    assert_eq!(said, [("7", "log", 1), ("0", "write", 7), ("0", "", 8)]);
    assert!(judge(&Register::default(), &file));
}

#[test]
fn clients_may_have_names() {
    let file = MAPS
        .replace(":process 0", ":process :writer")
        .replace(":process 1", ":process \"reader 1\"");
    let recorded = read(&Register::default(), &file).unwrap();
    assert_eq!((recorded.history.operations().len(), recorded.skipped), (2, 0));
    assert!(!judge(&Register::default(), &file.replace(":read, :value 1", ":read, :value 2")));
}

/// The text of an error need not be valid EDN.
#[test]
fn errors_may_be_what_clojure_cannot_read() {
    for error in [
        "#<ConnectException refused: n1>",
        "##Inf",
        "#\"\\d+ (\"",
        "#object[a.B 0x1f \"a.B@1f\"]",
        "#error {:cause \"x\"}",
        "1/3",
        "#'a/b",
    ] {
        assert!(
            judge(&Register::default(), &MAPS.replace(":value", &format!(":error {error} :value"))),
            "{error}"
        );
    }
}

#[test]
fn answers_may_stand_where_the_value_was() {
    let file = |f, asked, answer| {
        format!(
            "{{:process 0, :type :invoke, :f :{f}, :value {asked}}} {{:process 0, :type :ok, :f :{f}, :value {answer}}}
             {{:process 1, :type :invoke, :f :{f}, :value {asked}}} {{:process 1, :type :ok, :f :{f}, :value {answer}}}"
        )
    };
    assert!(!judge(&Lock, &file("acquire", "nil", "true")), "both hold it");
    assert!(
        judge(&Set, &file("remove", "5", "false")) && !judge(&Set, &file("add", "5", "true")),
        "it was new once"
    );
    assert!(
        judge(&Set, &file("contains", "5", "false"))
            && !judge(&Set, &file("contains", "5", "true"))
    );
    assert!(
        judge(&CasRegister::default(), &file("cas", "[1 2]", "false"))
            && !judge(&CasRegister::default(), &file("cas", "[1 2]", "true"))
    );
}

#[test]
fn the_process_holds_the_lock_and_a_map_may_tell_the_token() {
    let events = |events: &[(u64, &str, &str, &str)]| -> String {
        let event = |(process, kind, f, value): &(u64, &str, &str, &str)| {
            format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
        };
        events.iter().map(event).collect()
    };
    let acquired =
        |process, value| [(process, "invoke", "acquire", "nil"), (process, "ok", "acquire", value)];
    let released = |process| {
        [(process, "invoke", "release", "nil"), (process, "ok", "release", "{:client \"c\"}")]
    };
    let judge = |steps: &[[(u64, &str, &str, &str); 2]]| {
        judge(&OwnedLock::default(), &events(&steps.concat()))
    };
    assert!(judge(&[
        acquired(1, "{:client \"c\", :fence 3}"),
        released(1),
        acquired(2, "{:client \"d\", :fence 4}")
    ]));
    assert!(!judge(&[
        acquired(1, "{:client \"c\", :fence 3}"),
        released(1),
        acquired(2, "{:client \"d\", :fence 3}")
    ]));
    assert!(
        judge(&[acquired(1, "nil"), released(1)]) && !judge(&[acquired(1, "nil"), released(2)]),
        "only the holder releases"
    );
    assert!(!judge(&[acquired(1, "true"), acquired(1, "true")]), "it is not reentrant");
}
