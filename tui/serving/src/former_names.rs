//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use tribunal_core::renamed_methods;

tribunal_core::renamed_items! {
    pair { file_of = file_for_cluster }
    pair::thread { Hosted = ClusterState, LineEnd = LinkEnd, rest = park }
    served { print_refusals = print_rejections, two = two_clusters }
    served::security { described = summary }
}

#[doc(hidden)]
impl<S> crate::pair::thread::ClusterThread<S> {
    renamed_methods! {
        fn is_over(&self) -> bool = is_stopped;
        fn is_line_crossed(&self) -> bool = was_link_used;
    }

    pub fn ask<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut S) -> R + Send + 'static,
    ) -> Result<R, tribunal_console::problem::Problem> {
        self.call(job)
    }
}

#[doc(hidden)]
impl crate::served::control::Control {
    renamed_methods! {
        fn obey(&self, session: &mut dyn crate::served::console::Console) -> bool = execute_pending;
    }
}

#[doc(hidden)]
impl crate::served::lines::ConsoleLines {
    renamed_methods! {
        fn answered(&self, session: &dyn crate::served::console::Console) = show_prompt;
    }
}

#[doc(hidden)]
impl crate::served::security::SecurityOptions {
    renamed_methods! {
        fn of_cluster(&self, name: &str) -> Self = for_cluster;
        fn folder(&self) -> Option<&std::path::PathBuf> = directory;
    }
}

#[doc(hidden)]
impl<S: crate::pair::thread::ClusterState> crate::served::two_clusters::TwoClusters<S> {
    renamed_methods! {
        fn of(clusters: [crate::pair::thread::ClusterThread<S>; 2]) -> Self = new;
    }
}
