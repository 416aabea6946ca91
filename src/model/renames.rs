//! The macros with which each crate's `former_names` module generates its aliases from tables.

/// Declares the former names of a crate's items, grouped by module.
///
/// `Old = New` renames an item of that module. A name without `=` refers to a definition in the
/// crate's `former_names` module, such as a deprecated type alias.
///
/// Rust can add a name to a module only from inside that module. The table therefore defines the
/// macro `aliases`, which each listed module calls once with its own path.
#[doc(hidden)]
#[macro_export]
#[allow(clippy::crate_in_macro_def, reason = "the definitions are in the calling crate")]
macro_rules! renamed_items {
    (@alias $old:ident = $new:ident) => {
        #[doc(hidden)]
        pub use self::$new as $old;
    };
    (@alias $old:ident) => {
        #[doc(hidden)]
        #[allow(deprecated, reason = "programs may still use the deprecated name")]
        pub use crate::former_names::$old;
    };
    ($($($module:ident)::+ { $($(#[$cfg:meta])* $old:ident $(= $new:ident)?),* $(,)? })*) => {
        macro_rules! aliases {
            $(($($module)::+) => {
                $($(#[$cfg])* $crate::renamed_items!(@alias $old $(= $new)?);)*
            };)*
        }
        pub(crate) use aliases;
    };
}

/// Declares methods and associated functions that only call their replacements.
///
/// Each row has the form `fn old(&self, argument: Type) -> Output = new;`.
#[doc(hidden)]
#[macro_export]
macro_rules! renamed_methods {
    ($($(#[$meta:meta])* fn $old:ident $inputs:tt $(-> $output:ty)? = $new:ident;)*) => {
        $($crate::renamed_methods!(@method [$(#[$meta])*] $old $new [$(-> $output)?] $inputs);)*
    };
    (@method [$($meta:tt)*] $old:ident $new:ident [$($output:tt)*]
        (&mut self $(, $name:ident: $type:ty)* $(,)?)
    ) => {
        $($meta)* pub fn $old(&mut self $(, $name: $type)*) $($output)* { self.$new($($name),*) }
    };
    (@method [$($meta:tt)*] $old:ident $new:ident [$($output:tt)*]
        (&self $(, $name:ident: $type:ty)* $(,)?)
    ) => {
        $($meta)* pub fn $old(&self $(, $name: $type)*) $($output)* { self.$new($($name),*) }
    };
    (@method [$($meta:tt)*] $old:ident $new:ident [$($output:tt)*]
        (self $(, $name:ident: $type:ty)* $(,)?)
    ) => {
        $($meta)* pub fn $old(self $(, $name: $type)*) $($output)* { self.$new($($name),*) }
    };
    (@method [$($meta:tt)*] $old:ident $new:ident [$($output:tt)*]
        ($($name:ident: $type:ty),* $(,)?)
    ) => {
        $($meta)* pub fn $old($($name: $type),*) $($output)* { Self::$new($($name),*) }
    };
}
