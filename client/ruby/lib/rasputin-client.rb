# frozen_string_literal: true

# Bundler loads a gem by its name, so this file leads to the library.

require_relative "rasputin"
