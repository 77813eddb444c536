#include "gpl/core/job_fields.h"

#include "gpl/core/job.h"
#include "gpl/core/members.h"

namespace gpl {
namespace field_table {
namespace {

using enum FieldUse;

template <auto pointer, FieldUse... uses>
struct Field {
  static constexpr auto member = pointer;
  static constexpr bool has([[maybe_unused]] FieldUse use) { return ((use == uses) || ...); }
};

template <auto member>
struct Listed {};

/// A field with two rows is a duplicate base class, and does not compile.
template <class... Fields>
struct FieldTable : Listed<Fields::member>... {
  static constexpr std::size_t size = sizeof...(Fields);

  template <class Part>
  static void copy(FieldUse use, const Part& from, Part& to) {
    (assign_if(Fields::has(use), from.*Fields::member, to.*Fields::member), ...);
  }
  template <class Part>
  static void fill(FieldUse use, const Part& from, Part& to) {
    const Part unset;
    (assign_if(Fields::has(use) && to.*Fields::member == unset.*Fields::member,
               from.*Fields::member, to.*Fields::member),
     ...);
  }
  template <class Value>
  static void assign_if(bool condition, const Value& from, Value& to) {
    if (condition) to = from;
  }
};

// The columns history, notification and build enter the state's digest, so they cannot change for
// a released field.
// clang-format off
using SpecFields = FieldTable<
    Field<&JobSpec::command, rerun>,
    Field<&JobSpec::name, history, rerun>,
    Field<&JobSpec::env, notification, build, rerun>,
    Field<&JobSpec::stage, rerun>,
    Field<&JobSpec::staging, history, notification, build, session, rerun>,
    Field<&JobSpec::folder, history, interpreter, notification, build, session, rerun>,
    Field<&JobSpec::outputs, rerun>,
    Field<&JobSpec::pass_stdin, rerun>,
    Field<&JobSpec::secrets, history, rerun>,
    Field<&JobSpec::time_limit, history, rerun>,
    Field<&JobSpec::calls, rerun>,
    Field<&JobSpec::terminal, rerun>,
    Field<&JobSpec::data, rerun>,
    Field<&JobSpec::inputs, rerun>,
    Field<&JobSpec::umask, interpreter, notification, session, rerun>,
    Field<&JobSpec::batch, rerun>,
    Field<&JobSpec::has_long_command, history, rerun>,
    Field<&JobSpec::skips_empty_lines, rerun>,
    Field<&JobSpec::port, history, rerun>,
    Field<&JobSpec::call_format, rerun>,
    Field<&JobSpec::stop, rerun>,
    Field<&JobSpec::sealed, notification, build, rerun>,
    Field<&JobSpec::is_session, rerun>,
    Field<&JobSpec::worker_data, interpreter, build, session, rerun>,
    Field<&JobSpec::python_path, interpreter, session, rerun>,
    Field<&JobSpec::is_generator, rerun>,
    Field<&JobSpec::layout, history, interpreter, notification, build, session, rerun>,
    Field<&JobSpec::omits_project_files, session, rerun>,
    Field<&JobSpec::needs, history, interpreter, session, rerun>,
    Field<&JobSpec::caller, interpreter, session, rerun>,
    Field<&JobSpec::variables_tree, history, notification, build, rerun>,
    Field<&JobSpec::offers_stdin>,
    Field<&JobSpec::lacks_stdin, rerun>,
    Field<&JobSpec::downloads_changes, rerun>,
    Field<&JobSpec::required_outputs, rerun>>;

using RequirementFields = FieldTable<
    Field<&Requirement::gpus, session, rerun_merged>,
    Field<&Requirement::kind, session, rerun_merged>,
    Field<&Requirement::gpu_memory_bytes, session, rerun_merged>,
    Field<&Requirement::gpu_share, session, rerun_merged>,
    Field<&Requirement::gpu_model, session, rerun_merged>,
    Field<&Requirement::compute_capability, session, rerun_merged>,
    Field<&Requirement::cpus, interpreter, session, rerun>,
    Field<&Requirement::memory_bytes, session, rerun>,
    Field<&Requirement::frameworks, session, rerun_merged>,
    Field<&Requirement::environment, session, rerun_merged>,
    Field<&Requirement::on, notification, session, rerun_merged>,
    Field<&Requirement::labels, notification, session, rerun_merged>,
    Field<&Requirement::python, interpreter, session, rerun_merged>,
    Field<&Requirement::data, history, session, rerun>,
    Field<&Requirement::checks_builds, session, rerun_merged>,
    Field<&Requirement::platform, session, rerun_merged>,
    Field<&Requirement::built_for, session, rerun_merged>,
    Field<&Requirement::image, session, rerun_merged>,
    Field<&Requirement::exclude, notification, session, rerun_merged>,
    Field<&Requirement::avoid>,
    Field<&Requirement::locked, build, session, rerun_merged>,
    Field<&Requirement::hosts, notification, session, rerun_merged>,
    Field<&Requirement::is_exclusive, session, rerun>,
    Field<&Requirement::same_path, notification, session, rerun>,
    Field<&Requirement::gpu_code, session, rerun>,
    Field<&Requirement::tools, interpreter, session, rerun_merged>,
    Field<&Requirement::shell, interpreter, notification, build>,
    Field<&Requirement::guard_id>,
    Field<&Requirement::is_lone_call, interpreter>,
    Field<&Requirement::no_same_path, notification, session, rerun>>;

using DescriptionFields = FieldTable<
    Field<&JobDescription::shape, history, rerun>,
    Field<&JobDescription::tree, history, notification, build, session, rerun>,
    Field<&JobDescription::on_loss, rerun>,
    Field<&JobDescription::lease, rerun>,
    Field<&JobDescription::retries, rerun>,
    Field<&JobDescription::retry_on, rerun>,
    Field<&JobDescription::max_failures, rerun>,
    Field<&JobDescription::has_lines, history, rerun>,
    Field<&JobDescription::priority, rerun>,
    Field<&JobDescription::after>,
    Field<&JobDescription::held, rerun>,
    Field<&JobDescription::allow_pending, rerun>,
    Field<&JobDescription::checkpoint, history, session, rerun>,
    Field<&JobDescription::submitted_by, history, notification, build, rerun>,
    Field<&JobDescription::services, rerun>,
    Field<&JobDescription::notify, rerun>,
    Field<&JobDescription::notifies, history, rerun>,
    Field<&JobDescription::preemptible, rerun>,
    Field<&JobDescription::assigns_ahead, rerun>,
    Field<&JobDescription::parent, rerun>,
    Field<&JobDescription::gpu_idle_limit, rerun>,
    Field<&JobDescription::builds_for, history, rerun>,
    Field<&JobDescription::parent_task, rerun>,
    Field<&JobDescription::line_use, history, session, rerun>,
    Field<&JobDescription::continues, rerun>,
    Field<&JobDescription::caller_site>,
    Field<&JobDescription::sweep, history>>;
// clang-format on

static_assert(SpecFields::size == member_count<JobSpec>, "add a row for the new field");
static_assert(RequirementFields::size == member_count<Requirement>, "add a row for the new field");
// Its members `spec` and `requirement` have the tables above.
static_assert(DescriptionFields::size + 2 == member_count<JobDescription>,
              "add a row for the new field");

}  // namespace
}  // namespace field_table

void copy_fields(FieldUse use, const JobDescription& from, JobDescription& to) {
  field_table::SpecFields::copy(use, from.spec, to.spec);
  field_table::RequirementFields::copy(use, from.requirement, to.requirement);
  field_table::DescriptionFields::copy(use, from, to);
  if (use == FieldUse::rerun && takes_stdin(from.spec) && !from.spec.terminal)
    to.spec.lacks_stdin = true;
}

void fill_fields(FieldUse use, const Requirement& from, Requirement& to) {
  field_table::RequirementFields::fill(use, from, to);
}

}  // namespace gpl
