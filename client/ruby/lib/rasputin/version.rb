# frozen_string_literal: true

# This file holds the version, which the gemspec reads too.

module Rasputin
  # The version of the library.
  VERSION = "0.5.0"
end
