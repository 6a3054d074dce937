//! The variants of the build script. The plain script must not change for them, because bundles are found by its checksum.

use std::sync::LazyLock;

use crate::component::Program;

pub(super) const PLAIN: &str = include_str!("../../../templates/build/haproxy.sh");
const PATCHES: &str = include_str!("../../../templates/build/haproxy-patches.sh");

static WITH_EXPORTER: LazyLock<String> =
    LazyLock::new(|| PLAIN.replace("set -- USE_OPENSSL=1 ", "set -- USE_PROMEX=1 USE_OPENSSL=1 "));
static PATCHED: LazyLock<String> = LazyLock::new(|| [PATCHES, PLAIN].concat());
static PATCHED_WITH_EXPORTER: LazyLock<String> = LazyLock::new(|| [PATCHES, &WITH_EXPORTER].concat());

/// Returns the script of a build with the exporter or with Debian's patches.
pub fn variant_script(program: &Program) -> Option<&'static str> {
    match (program.has_patches(), program.has_exporter()) {
        (false, false) => None,
        (false, true) => Some(&WITH_EXPORTER),
        (true, false) => Some(&PATCHED),
        (true, true) => Some(&PATCHED_WITH_EXPORTER),
    }
}
