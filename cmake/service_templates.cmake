# The user unit and the launchd agent as string constants, for src/startup/service_files.cc.
set(unit_template share/systemd/user/gpl-worker.service.in)
set(agent_template share/launchd/gpl.worker.plist.in)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${unit_template} ${agent_template})
file(READ ${unit_template} unit_text)
file(READ ${agent_template} agent_text)
file(CONFIGURE OUTPUT startup/service_templates.inc @ONLY CONTENT [[
constexpr std::string_view unit_template = R"template(@unit_text@)template";
constexpr std::string_view agent_template = R"template(@agent_text@)template";
]])
target_include_directories(gpl_startup PRIVATE "${CMAKE_BINARY_DIR}/startup")
