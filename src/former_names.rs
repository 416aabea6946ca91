//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

#[cfg(feature = "service")]
#[doc(hidden)]
impl crate::service::client::KafkaClient {
    pub fn tell(&self, call: crate::context::ClientCall) {
        self.call_one_way(call);
    }

    pub fn take_mail(&self) -> Option<(u32, crate::context::ClientReply)> {
        self.pop_mailbox()
    }

    pub fn wait_for_mail(&self, timeout: Option<crate::time::Duration>) {
        self.wait_for_mailbox(timeout);
    }
}
