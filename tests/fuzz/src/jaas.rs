//! JAAS entries and files. Parsed entries must survive printing, and any text must survive quoting.

use std::collections::BTreeMap;

use tidemill_credentials::JaasEntry;

/// Parses the input as an entry, as a file and as a quoted password.
pub fn check(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    if let Ok(entry) = JaasEntry::parse(text) {
        assert_eq!(JaasEntry::parse(&print_entry(&entry)).as_ref(), Ok(&entry));
    }
    if let Ok(sections) = JaasEntry::parse_file(text) {
        assert_eq!(JaasEntry::parse_file(&print_file(&sections)), Ok(sections));
    }
    let entry = JaasEntry::parse(&format!("Module required password={};", quote(text)));
    assert_eq!(entry.expect("a quoted value is valid").options["password"], text);
}

fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

fn print_entry(entry: &JaasEntry) -> String {
    let options: String =
        entry.options.iter().map(|(name, value)| format!(" {name}={}", quote(value))).collect();
    format!("{} required{options};", entry.module)
}

fn print_file(sections: &BTreeMap<String, Vec<JaasEntry>>) -> String {
    let section = |(name, entries): (&String, &Vec<JaasEntry>)| {
        format!("{} {{ {} }};", quote(name), entries.iter().map(print_entry).collect::<String>())
    };
    sections.iter().map(section).collect()
}

/// Generates entries with every flag and quoting style, alone and in files.
pub fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for flag in ["required", "REQUISITE", "sufficient", "optional"] {
        for value in ["plain-1", r#""a \"b\" ž""#, r"'\101\7\n\t\\'", "/* c */ '' // d\n"] {
            let entry = format!("a.b.LoginModule {flag} username=alice password={value};");
            seeds.push(format!("KafkaServer {{\n  {entry}\n  {entry}\n}};\n'Client' {{}}").into_bytes());
            seeds.push(entry.into_bytes());
        }
    }
    seeds
}
