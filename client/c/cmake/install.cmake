# Installs the library with its headers, a pkg-config file and a CMake package.
#
# Both of these find the other files from their own place, so an installation may be moved.
include(CMakePackageConfigHelpers)
set(package_folder "${CMAKE_INSTALL_LIBDIR}/cmake/Rasputin")

install(TARGETS rasputin EXPORT Rasputin
  LIBRARY COMPONENT runtime NAMELINK_COMPONENT development)
install(DIRECTORY include/ TYPE INCLUDE COMPONENT development)
install(EXPORT Rasputin NAMESPACE Rasputin:: FILE RasputinConfig.cmake
  DESTINATION "${package_folder}" COMPONENT development)
write_basic_package_version_file(RasputinConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES "${PROJECT_BINARY_DIR}/RasputinConfigVersion.cmake"
  DESTINATION "${package_folder}" COMPONENT development)

file(STRINGS "${root}/ADDRESS" address)
file(RELATIVE_PATH way_to_headers
  "${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig" "${CMAKE_INSTALL_FULL_INCLUDEDIR}")
configure_file(cmake/rasputin.pc.in rasputin.pc @ONLY)
install(FILES "${PROJECT_BINARY_DIR}/rasputin.pc"
  DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT development)
