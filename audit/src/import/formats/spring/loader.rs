//! Orders the documents of an application as Spring Boot 2.4 and later do.
//!
//! Loading has two passes. The first pass reads the documents that apply to every profile, and
//! those documents determine the active profiles. The second pass adds the files and documents of
//! the active profiles. A later document overrides an earlier one, an imported file overrides the
//! document that imports it, and a profile's file overrides both. No file is loaded twice.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use tribunal_console::problem::Problem;
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::documents::Documents;
use super::environment::{Environment, Source, uniform};
use super::files::{self, EXTENSIONS, Files, Layout, Reference};
use super::profiles::{self, ACTIVE, INCLUDE, PLATFORM};
use super::{Findings, printable};
use crate::import::inventory::{Entry, Inventory, Location};
use crate::import::variables::placeholder_in;

pub(super) const IMPORT: &str = "spring.config.import";
const IMPORT_DEPTH_MAX: usize = 64;
/// The steps that are counted for one access to the file system.
const FILE_STEPS: usize = 10;

#[derive(Default)]
pub(super) struct Loaded {
    pub environment: Environment,
    pub profiles: SortedSet<String>,
    /// The profiles and cloud platforms that the files mention, each as the property and the value
    /// that select it.
    pub choices: SortedMap<(&'static str, String), Location>,
    pub paths: SortedSet<PathBuf>,
    pub findings: Findings,
}

/// A document, and the documents that it imports.
struct Contributor {
    path: PathBuf,
    document: Rc<Source>,
    /// Whether the document is from a profile's file and has not yet moved up in the tree.
    moves_up: bool,
    needs_profile: bool,
    is_active: bool,
    imports: Imports,
}

/// The documents that each pass found at a list of locations, with the highest precedence first.
#[derive(Default)]
struct Imports {
    locations: Vec<Vec<Reference>>,
    first_pass: Vec<Contributor>,
    second_pass: Vec<Contributor>,
}

impl Imports {
    fn collect(&self, sources: &mut Vec<Rc<Source>>) {
        for contributor in self
            .second_pass
            .iter()
            .chain(&self.first_pass)
            .filter(|contributor| contributor.is_active)
        {
            contributor.imports.collect(sources);
            sources.push(Rc::clone(&contributor.document));
        }
    }
}

struct Loader<'l> {
    /// The directories, which are unknown for a Compose service whose files were not given.
    layout: Option<&'l Layout>,
    overrides: &'l Environment,
    files: &'l mut Files,
    inventory: &'l mut Inventory,
    /// The active profiles in ascending precedence. The list is empty during the first pass.
    profiles: Vec<String>,
    /// The active documents that were read so far, which resolve placeholders during loading.
    visible: Environment,
    result: Loaded,
}

/// Loads an application. `overrides` holds its arguments and variables, and `origin` is the file or
/// service that describes it.
pub(super) fn load(
    layout: Option<&Layout>,
    origin: &Location,
    overrides: &Environment,
    files: &mut Files,
    inventory: &mut Inventory,
) -> Result<Loaded, Problem> {
    let mut loader = Loader {
        layout,
        overrides,
        files,
        inventory,
        profiles: Vec::new(),
        visible: overrides.clone(),
        result: Loaded::default(),
    };
    overrides.budget.spend(overrides.sources.iter().map(|source| source.steps).sum());
    let mut roots = Vec::new();
    for group in loader.initial_groups(origin).into_iter().rev() {
        roots.push(Imports { locations: vec![group], ..Imports::default() });
    }
    let environment = loader.pass(&mut roots)?;
    loader.profiles = profiles::active(&environment);
    loader.result.profiles = loader.profiles.iter().cloned().collect();
    loader.visible = environment;
    let environment = loader.pass(&mut roots)?;
    super::check_budget(&environment, origin)?;
    Ok(Loaded { environment, ..loader.result })
}

impl Loader<'_> {
    fn pass(&mut self, roots: &mut [Imports]) -> Result<Environment, Problem> {
        let mut environment = self.overrides.clone();
        for root in roots {
            self.load_imports(root, 0)?;
            root.collect(&mut environment.sources);
        }
        Ok(environment)
    }

    /// Returns the locations in ascending precedence. All files of a group override the profile
    /// files of earlier groups.
    fn initial_groups(&mut self, origin: &Location) -> Vec<Vec<Reference>> {
        let mut groups = self.groups_in("spring.config.location");
        if let Some(layout) = self.layout.filter(|_| groups.iter().all(Vec::is_empty)) {
            if let Some(path) = &layout.custom_file {
                let format = if path.extension().is_some_and(|extension| extension == "properties")
                {
                    "properties"
                } else {
                    "yml"
                };
                groups.push(vec![Reference {
                    path: path.clone(),
                    format,
                    referrer: origin.clone(),
                }]);
            } else {
                let packaged = [layout.classpath.clone(), layout.classpath.join("config")];
                let config = layout.working_directory.join("config");
                let mut external = vec![layout.working_directory.clone(), config.clone()];
                external.extend(self.children(&config).into_iter().filter(|path| path.is_dir()));
                // Spring Cloud reads the bootstrap files, which often name a config server.
                groups.push(
                    packaged
                        .iter()
                        .flat_map(|directory| named_files(directory, "bootstrap", origin))
                        .collect(),
                );
                groups.push(self.in_directories(&packaged, origin));
                groups.push(self.in_directories(&external, origin));
            }
        }
        groups.extend(self.groups_in("spring.config.additional-location"));
        groups.extend(self.groups_in(IMPORT));
        groups
    }

    fn groups_in(&mut self, property: &str) -> Vec<Vec<Reference>> {
        self.overrides.list(property).iter().map(|entry| self.references(entry, None)).collect()
    }

    fn children(&self, directory: &Path) -> Vec<PathBuf> {
        let paths = if self.overrides.budget.spend(FILE_STEPS) {
            files::children(directory)
        } else {
            Vec::new()
        };
        self.overrides.budget.spend(paths.len());
        paths
    }

    fn in_directories(&self, directories: &[PathBuf], referrer: &Location) -> Vec<Reference> {
        let names = self
            .overrides
            .get("spring.config.name")
            .map_or_else(|| "application".to_owned(), |entry| entry.value);
        let mut references = Vec::new();
        for directory in directories {
            for name in names
                .split(',')
                .take_while(|_| self.overrides.budget.spend(FILE_STEPS * EXTENSIONS.len()))
            {
                references.extend(named_files(directory, name.trim(), referrer));
            }
        }
        references
    }

    /// Returns the files at a location such as `optional:classpath:kafka.yml`, and reports a
    /// location that cannot be read.
    fn references(&mut self, entry: &Entry, importer: Option<&Path>) -> Vec<Reference> {
        let mut references = Vec::new();
        let budget = &self.overrides.budget;
        for written in entry.value.split(';').take_while(|_| budget.spend(FILE_STEPS)) {
            let location = written.trim().trim_start_matches("optional:");
            let (scheme, name) = location.split_once(':').unwrap_or(("", location));
            if !["", "file", "classpath"].contains(&scheme) {
                // The rest of the location can contain credentials.
                self.result
                    .findings
                    .add_external_source(&entry.location, printable(scheme, IMPORT));
                continue;
            }
            let (name, hint) = name
                .strip_suffix(']')
                .and_then(|name| name.rsplit_once("[."))
                .unwrap_or((name, name));
            let format = EXTENSIONS.into_iter().find(|extension| hint.ends_with(extension));
            let path = self.find(scheme, name.trim_end_matches("*/"), importer, &entry.location);
            let item = printable(
                name.trim_end_matches('/').rsplit('/').next().unwrap_or_default(),
                IMPORT,
            );
            // A packaged file that is absent here is also absent after deployment, and `.env` only
            // supplies placeholders.
            let is_packaged = self.layout.is_some()
                && (scheme == "classpath" || scheme.is_empty() && !name.starts_with('/'));
            let is_harmless = written.starts_with("optional:")
                && placeholder_in(name).is_none()
                && (is_packaged || item == ".env");
            match (path, format) {
                (Some(path), _) if name.ends_with('/') => {
                    let directories =
                        if name.ends_with("*/") { self.children(&path) } else { vec![path] };
                    references.extend(self.in_directories(&directories, &entry.location));
                }
                (Some(path), Some(format)) if path.is_file() => {
                    references.push(Reference { path, format, referrer: entry.location.clone() });
                }
                (None, _) if is_harmless => {
                    self.result.findings.assume(
                        &entry.location,
                        &format!("the optional import `{item}` does not exist."),
                    );
                    // Spring still loads the profile variants of a missing optional file.
                    if let (Some(path), Some(format)) =
                        (self.expected_path(scheme, name, importer), format)
                    {
                        references.push(Reference {
                            path,
                            format,
                            referrer: entry.location.clone(),
                        });
                    }
                }
                _ => self.result.findings.add_gap(
                    &entry.location,
                    item,
                    "No YAML or .properties file was found at this location, which can override \
                     any Kafka setting. Pass the deployed file together with the application's \
                     files.",
                ),
            }
        }
        references
    }

    fn expected_path(&self, scheme: &str, name: &str, importer: Option<&Path>) -> Option<PathBuf> {
        let (layout, name) = (self.layout?, name.trim_start_matches("./"));
        Some(match (scheme, importer) {
            ("classpath", _) => layout.classpath.join(name.trim_start_matches('/')),
            ("", Some(importer)) => files::directory_of(importer).join(name),
            _ => layout.working_directory.join(name),
        })
    }

    fn find(
        &mut self,
        scheme: &str,
        name: &str,
        importer: Option<&Path>,
        referrer: &Location,
    ) -> Option<PathBuf> {
        let expected = self.expected_path(scheme, name, importer)?;
        if files::identity(&expected).exists() {
            return Some(expected);
        }
        let substitute = self.files.substitute(&expected, name.ends_with('/'))?;
        // The importing file is no substitute for an external file of the same name.
        let identity = files::identity(&substitute);
        if self.result.paths.iter().any(|loaded| loaded.starts_with(&identity)) {
            return None;
        }
        // The packaged main file is no substitute either.
        let classpath = files::identity(&self.layout?.classpath);
        if files::stem(&substitute) == Some("application")
            && files::directory_of(&identity) == classpath
        {
            return None;
        }
        self.result
            .findings
            .assume(referrer, &format!("this location refers to {}.", substitute.display()));
        Some(substitute)
    }

    /// Records the profiles for which a file has a variant.
    fn discover_profiles(&mut self, reference: &Reference) {
        // The neighbors of a file with a custom name are more likely to be other applications than
        // profiles.
        if self.profiles.is_empty()
            || self
                .layout
                .is_some_and(|layout| layout.custom_file.as_ref() == Some(&reference.path))
        {
            return;
        }
        let Some(stem) = files::stem(&reference.path) else { return };
        for path in self.children(files::directory_of(&reference.path)) {
            if let Some(profile) =
                files::stem(&path).and_then(|name| name.strip_prefix(stem)?.strip_prefix('-'))
            {
                let file = Location { file: path.display().to_string().into(), line: 1 };
                self.result.choices.insert((ACTIVE, profile.to_owned()), file);
            }
        }
    }

    /// Returns the documents of a file, unless the file does not exist or is loaded elsewhere.
    fn open(&mut self, path: &Path, reference: &Reference) -> Result<Option<Documents>, Problem> {
        self.overrides.budget.spend(FILE_STEPS + path.as_os_str().len() / 16);
        super::check_budget(self.overrides, &reference.referrer)?;
        let identity = files::identity(path);
        if self.result.paths.contains(&identity) {
            return Ok(None);
        }
        let documents = self.files.load(path, reference, self.inventory)?;
        if documents.is_some() {
            self.result.paths.insert(identity);
        }
        Ok(documents)
    }

    /// Runs the current pass. The order of the steps decides which of several documents that import
    /// one file gets that file.
    fn load_imports(&mut self, imports: &mut Imports, depth: usize) -> Result<(), Problem> {
        if let Some(reference) =
            imports.locations.iter().flatten().next().filter(|_| depth > IMPORT_DEPTH_MAX)
        {
            return Err(reference
                .referrer
                .error("the imports are nested more than 64 levels deep", "merge some files"));
        }
        self.load_documents(&mut imports.first_pass, depth)?;
        let mut opened = self.open_locations(&imports.locations)?;
        self.load_documents(&mut opened, depth)?;
        if self.profiles.is_empty() {
            imports.first_pass = opened;
            return Ok(());
        }
        // The profile variant of an imported file moves up one level, so it overrides the
        // importer's own profile variants.
        for contributor in &mut imports.first_pass {
            for variant in
                contributor.imports.second_pass.extract_if(.., |imported| imported.moves_up)
            {
                imports.second_pass.push(Contributor { moves_up: false, ..variant });
            }
        }
        imports.second_pass.extend(opened);
        Ok(())
    }

    fn load_documents(
        &mut self,
        contributors: &mut [Contributor],
        depth: usize,
    ) -> Result<(), Problem> {
        for contributor in
            contributors.iter_mut().rev().filter(|contributor| !contributor.is_active)
        {
            contributor.is_active = self.activate(&contributor.document, contributor.needs_profile);
        }
        for Contributor { path, document, imports, .. } in
            contributors.iter_mut().filter(|contributor| contributor.is_active)
        {
            if imports.locations.is_empty() {
                for entry in self.visible.list_in(document, IMPORT) {
                    imports.locations.push(self.references(&entry, Some(path)));
                }
            }
            self.load_imports(imports, depth + 1)?;
        }
        Ok(())
    }

    /// Opens a list of locations, each of which can stand for several files. A later location
    /// overrides an earlier one.
    fn open_locations(
        &mut self,
        locations: &[Vec<Reference>],
    ) -> Result<Vec<Contributor>, Problem> {
        let mut contributors = Vec::new();
        let needs_profile = !self.profiles.is_empty();
        for references in locations.iter().rev().filter(|references| !references.is_empty()) {
            for reference in references {
                self.discover_profiles(reference);
            }
            for profile in self.profiles.clone().iter().rev().map(Some).chain([None]) {
                for reference in references.iter().rev() {
                    let path = profile.map_or_else(
                        || reference.path.clone(),
                        |profile| reference.variant(profile),
                    );
                    for document in self.open(&path, reference)?.unwrap_or_default().iter().rev() {
                        contributors.push(Contributor {
                            path: path.clone(),
                            document: Rc::clone(document),
                            moves_up: profile.is_some(),
                            needs_profile,
                            is_active: false,
                            imports: Imports::default(),
                        });
                    }
                }
            }
        }
        Ok(contributors)
    }

    /// Makes a document visible if its conditions hold, and returns whether they do.
    fn activate(&mut self, document: &Rc<Source>, file_needs_profile: bool) -> bool {
        if !self.overrides.budget.spend(document.steps + self.visible.sources.len() / 64) {
            return false;
        }
        if let Some(required) = document.get("spring.config.activate.on-cloud-platform") {
            let detected = if self.overrides.get("KUBERNETES_SERVICE_HOST").is_some() {
                "kubernetes"
            } else {
                "none"
            };
            let platform = self
                .visible
                .get(PLATFORM)
                .map_or_else(|| detected.to_owned(), |entry| uniform(&entry.value));
            if platform != uniform(&required.value) {
                self.result
                    .choices
                    .insert((PLATFORM, required.value.clone()), required.location.clone());
                return false;
            }
        }
        let mut conditions = self.visible.list_in(document, "spring.config.activate.on-profile");
        // Before Spring Boot 2.4, the property had this name.
        conditions.extend(self.visible.list_in(document, "spring.profiles"));
        if !conditions.is_empty() && (self.profiles.is_empty() || !self.matches_any(&conditions)) {
            return false;
        }
        for (_, entry) in document.with_prefix("spring.profiles.group.") {
            let group =
                document.property_name(entry).split('.').nth(3).unwrap_or_default().to_owned();
            self.result.choices.insert((ACTIVE, group), entry.location.clone());
        }
        self.visible.sources.insert(self.overrides.sources.len(), Rc::clone(document));
        if file_needs_profile || !conditions.is_empty() {
            self.report_late_activation(document);
        }
        true
    }

    fn matches_any(&mut self, conditions: &[Entry]) -> bool {
        let mut is_match = false;
        for Entry { value, location, .. } in conditions {
            if placeholder_in(value).is_some() {
                let reason = "The profile expression has an unresolved placeholder. Pass its \
                              value with --var NAME=VALUE.";
                self.result.findings.add_gap(location, "spring.config.activate.on-profile", reason);
                continue;
            }
            let names: Vec<&str> = profiles::names_in(value).collect();
            let combination = value.contains('&').then(|| names.join(","));
            for choice in names.into_iter().map(str::to_owned).chain(combination) {
                self.result.choices.entry((ACTIVE, choice)).or_insert_with(|| location.clone());
            }
            match profiles::matches(value, &self.result.profiles) {
                Some(matches) => is_match |= matches,
                None => self.result.findings.add_defect(
                    location,
                    "The profile expression is malformed, so the application cannot start. Use \
                     parentheses to combine `&` and `|`.",
                ),
            }
        }
        is_match
    }

    fn report_late_activation(&mut self, document: &Source) {
        for property in [ACTIVE, INCLUDE] {
            for entry in self.visible.list_in(document, property) {
                if self.result.profiles.contains(&entry.value) {
                    let assumption = format!(
                        "the application uses Spring Boot 2.3 or earlier, which allows \
                         `{property}` here."
                    );
                    self.result.findings.assume(&entry.location, &assumption);
                } else {
                    let reason = "Since Spring Boot 2.4, an application cannot start if one \
                                  profile activates another in this way. Use \
                                  `spring.profiles.group`, or list all profiles with --var \
                                  spring.profiles.active=NAMES.";
                    self.result.findings.add_gap(&entry.location, property, reason);
                }
            }
        }
    }
}

fn named_files(directory: &Path, name: &str, referrer: &Location) -> [Reference; 3] {
    EXTENSIONS.map(|format| Reference {
        path: directory.join(format!("{name}.{format}")),
        format,
        referrer: referrer.clone(),
    })
}
