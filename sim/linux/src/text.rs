//! Paths and arguments as text. Linux allows any bytes in them, so each byte that is not UTF-8
//! becomes a character for private use.

const FIRST_ESCAPE: u32 = 0x10_fe00;

pub(crate) fn from_bytes(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(
            chunk.invalid().iter().filter_map(|it| char::from_u32(FIRST_ESCAPE + u32::from(*it))),
        );
    }
    text
}

pub(crate) fn to_bytes(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for character in text.chars() {
        match u8::try_from(u32::from(character).wrapping_sub(FIRST_ESCAPE)) {
            Ok(byte @ 0x80..) => bytes.push(byte),
            _ => bytes.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    bytes
}
