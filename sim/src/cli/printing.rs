//! Macros that replace those of the standard library for the whole command line. They print through
//! `squall_ctl::terminal`.

macro_rules! print {
    ($($text:tt)*) => { squall_ctl::terminal::out(format_args!($($text)*)) };
}

macro_rules! println {
    () => { squall_ctl::terminal::out(format_args!("\n")) };
    ($($text:tt)*) => { squall_ctl::terminal::out(format_args!("{}\n", format_args!($($text)*))) };
}

macro_rules! eprint {
    ($($text:tt)*) => { squall_ctl::terminal::err(format_args!($($text)*)) };
}

macro_rules! eprintln {
    () => { squall_ctl::terminal::err(format_args!("\n")) };
    ($($text:tt)*) => { squall_ctl::terminal::err(format_args!("{}\n", format_args!($($text)*))) };
}
