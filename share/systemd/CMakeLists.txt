# The units name the installed binary. `cmake --install --prefix` chooses its path after the configuration step, so
# they are generated during installation. systemd searches lib, whatever CMAKE_INSTALL_LIBDIR is.
install(CODE "include(\"${CMAKE_SOURCE_DIR}/cmake/install_unit.cmake\")")
foreach(kind user system)
  install(CODE "gpl_install_unit(\"${CMAKE_CURRENT_SOURCE_DIR}/${kind}/gpl-worker.service.in\"
                                 lib/systemd/${kind}/gpl-worker.service \"${CMAKE_INSTALL_BINDIR}\")")
endforeach()
install(CODE "gpl_install_unit(\"${CMAKE_CURRENT_SOURCE_DIR}/system/gpl-helper@.service.in\"
                               lib/systemd/system/gpl-helper@.service \"${CMAKE_INSTALL_BINDIR}\")")
install(FILES system/gpl-helper.socket DESTINATION lib/systemd/system)
install(FILES sysusers.d/gpl.conf DESTINATION lib/sysusers.d)
