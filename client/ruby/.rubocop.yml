# RuboCop's defaults, with the limits of STYLE.md. It also applies to tests/clients/ruby.
AllCops:
  TargetRubyVersion: 3.1
  NewCops: disable
  SuggestExtensions: false

Layout/LineLength:
  Max: 100
Metrics:
  Enabled: false
Metrics/MethodLength:
  Enabled: true
  Max: 40
Naming/AccessorMethodName:
  Enabled: false
Naming/FileName:
  Exclude: [lib/rasputin-client.rb]
Naming/MethodParameterName:
  AllowedNames: [at, id, to]
Style/StringLiterals:
  EnforcedStyle: double_quotes
Style/StringLiteralsInInterpolation:
  EnforcedStyle: double_quotes
