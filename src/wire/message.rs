//! A macro that generates message structs from a table of fields and their version ranges.

/// Generates structs with their encoding and decoding code. Each field is written as
/// `name: Type [versions] = default`, and a `#N` prefix marks a field with tag `N`. The number
/// after a struct's name is the first flexible version of its API.
macro_rules! structs {
    ($($name:ident $flexible:literal {
        $($field:ident: $type:ty [$versions:expr] = $default:expr;)*
        $(
            # $tag:literal $tagged:ident: $tagged_type:ty [
                $tagged_versions:expr
            ] = $tagged_default:expr;
        )*
    })*) => {
        $(#[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $(pub $field: $type,)*
            $(pub $tagged: $tagged_type,)*
            /// Unrecognized tagged fields from newer versions, which are preserved when the struct
            /// is encoded again.
            pub unknown_tags: $crate::codec::Tags,
        }

        impl Default for $name {
            fn default() -> Self {
                Self {
                    $($field: $default,)* $($tagged: $tagged_default,)* unknown_tags: Vec::new()
                }
            }
        }

        impl $crate::codec::Struct for $name {}

        impl $crate::codec::Wire for $name {
            fn read(
                input: &mut $crate::codec::Reader,
                at: $crate::codec::Version,
            ) -> Result<Self, $crate::codec::WireError> {
                #[allow(unused_mut, reason = "some structs have no fields")]
                let mut read = Self::default();
                $(if ($versions).contains(&at.number) {
                    read.$field = $crate::codec::Wire::read(input, at)?;
                })*
                if at.is_flexible {
                    #[allow(unused_variables, reason = "most structs have no tagged fields")]
                    let unknown = input.tagged(|tag, input| {
                        $(if tag == $tag && ($tagged_versions).contains(&at.number) {
                            read.$tagged = $crate::codec::Wire::read(input, at)?;
                            return Ok(true);
                        })*
                        Ok(false)
                    })?;
                    read.unknown_tags = unknown;
                }
                Ok(read)
            }

            fn write(&self, out: &mut Vec<u8>, at: $crate::codec::Version) {
                $(if ($versions).contains(&at.number) {
                    $crate::codec::Wire::write(&self.$field, out, at);
                })*
                if at.is_flexible {
                    #[allow(unused_mut, reason = "most structs have no tagged fields")]
                    let mut known = $crate::codec::Tags::new();
                    $(let default: $tagged_type = $tagged_default;
                    if ($tagged_versions).contains(&at.number) && self.$tagged != default {
                        let mut value = Vec::new();
                        $crate::codec::Wire::write(&self.$tagged, &mut value, at);
                        known.push(($tag, value.into()));
                    })*
                    $crate::codec::put_tagged(known, &self.unknown_tags, out);
                }
            }
        })*
    };
}
