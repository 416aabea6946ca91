//! Resolves host names without DNS.
//!
//! Every name gets its own loopback address, so that `kafka:9092` reaches a simulated broker and a
//! refused connection can be reported by name. Only the hosts that the user has allowed are
//! resolved as usual.

use alloc::ffi::CString;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::ffi::{CStr, c_char, c_int};
use core::net::{IpAddr, Ipv4Addr};

use crate::protocol::HOSTS_VARIABLE;
use crate::sys::{self, Global, Pointer};

/// The address of the first name.
const FIRST_ADDRESS: u32 = Ipv4Addr::new(127, 77, 0, 1).to_bits();
const AI_NUMERICHOST: c_int = 4;
const NI_NUMERICHOST: c_int = 1;
const HOST_NOT_FOUND: c_int = 1;

static NAMES: Global<Vec<String>> = Global::new(Vec::new());

/// Returns the name for which an address stands, or else the address as text.
pub fn host_name(address: IpAddr) -> String {
    let address = address.to_canonical();
    let IpAddr::V4(v4) = address else { return address.to_string() };
    let index = v4.to_bits().wrapping_sub(FIRST_ADDRESS) as usize;
    NAMES.with(|names| names.get(index).cloned()).unwrap_or_else(|| address.to_string())
}

/// Returns whether an address belongs to the instance itself rather than to another host.
pub fn is_own_address(address: IpAddr) -> bool {
    let name = host_name(address);
    if name.parse::<IpAddr>().is_ok() {
        return address.is_loopback() || address.is_unspecified();
    }
    sys::variable(c"TRIBUNAL_INSTANCE") == Some(name.as_bytes())
}

/// Returns the numeric address that replaces a name, or `None` if libc should resolve the name.
unsafe fn substitute(name: *const c_char) -> Option<CString> {
    let name = CStr::from_ptr(name.as_ref()?).to_str().ok()?;
    if name == "localhost" {
        return Some(c"127.0.0.1".into());
    }
    let mut allowed = sys::variable(HOSTS_VARIABLE).unwrap_or_default().split(|byte| *byte == b',');
    if name.is_empty()
        || name.parse::<IpAddr>().is_ok()
        || allowed.any(|host| host == name.as_bytes())
    {
        return None;
    }
    let index = NAMES.with(|names| {
        names.iter().position(|known| known == name).unwrap_or_else(|| {
            names.push(name.into());
            names.len() - 1
        })
    });
    CString::new(format!("{}", Ipv4Addr::from_bits(FIRST_ADDRESS + index as u32))).ok()
}

intercept! {
    // The flags are the first field of the hints.
    fn getaddrinfo(
        name: *const c_char, service: Pointer, hints: *const c_int, result: Pointer
    ) -> c_int {
        let address = if hints.as_ref()
            .is_some_and(|flags| flags & AI_NUMERICHOST != 0) { None } else { substitute(name) };
        real(address.as_deref().map_or(name, CStr::as_ptr), service, hints, result)
    }

    fn gethostbyname(name: *const c_char) -> Pointer {
        real(substitute(name).as_deref().map_or(name, CStr::as_ptr))
    }

    fn gethostbyname_r(
        name: *const c_char,
        entry: Pointer,
        buffer: Pointer,
        size: usize,
        result: Pointer,
        error: Pointer
    ) -> c_int {
        real(
            substitute(name).as_deref().map_or(name, CStr::as_ptr),
            entry,
            buffer,
            size,
            result,
            error
        )
    }

    fn getnameinfo(
        address: Pointer,
        length: u32,
        host: Pointer,
        size: u32,
        port: Pointer,
        port_size: u32,
        flags: c_int
    ) -> c_int {
        real(address, length, host, size, port, port_size, flags | NI_NUMERICHOST)
    }

    fn gethostbyaddr_r(
        address: Pointer, length: u32, family: c_int, entry: Pointer, buffer: Pointer, size: usize, result: *mut Pointer,
        error: *mut c_int
    ) -> c_int {
        (*result, *error) = (core::ptr::null_mut(), HOST_NOT_FOUND);
        0
    }
}
