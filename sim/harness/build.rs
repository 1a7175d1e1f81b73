//! Tells the library how it is optimised, so that a user's test target can say why it is slow.

fn main() -> Result<(), std::env::VarError> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=SQUALL_OPT_LEVEL={}", std::env::var("OPT_LEVEL")?);
    Ok(())
}
