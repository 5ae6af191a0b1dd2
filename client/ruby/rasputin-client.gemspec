# frozen_string_literal: true

# This file describes the gem. It lists files without git, so that any copy of the folder builds.

require_relative "lib/rasputin/version"

Gem::Specification.new do |gem|
  gem.name = "rasputin-client"
  gem.version = Rasputin::VERSION
  gem.authors = ["The Rasputin project"]
  gem.summary = "The client of Rasputin, a replicated store of keys, logs, objects and time series"
  gem.description = "Calls a Rasputin cluster over gRPC. It leaves nodes that fail, and repeats " \
                    "writes so that each takes effect once. The licence is not chosen yet."
  gem.homepage = "https://rasputin.example/rasputin.git"
  gem.metadata = { "licence" => "not chosen yet", "rubygems_mfa_required" => "true" }
  gem.files = Dir["lib/**/*.{rb,binpb}", "sig/**/*.rbs", "README.md", base: __dir__]

  gem.required_ruby_version = ">= 3.1"
  gem.add_dependency "google-protobuf", ">= 3.21", "< 5"
  gem.add_dependency "grpc", "~> 1.51"
end
