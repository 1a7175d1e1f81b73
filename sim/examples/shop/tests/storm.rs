//! The shop under the storm. `cargo test --features bug` fails.

fn main() -> std::process::ExitCode {
    squall_sim::Programs::new("shop")
        .node(env!("CARGO_BIN_EXE_shop"), "prices.redb {address}")
        .client(env!("CARGO_BIN_EXE_shopper"), "{address}")
        .options("--model kv")
        .main()
}
