# frozen_string_literal: true

# This file turns the fields of a command into arguments of the library.

# One JSON object of the driver's protocol.
class Command
  BYTES = %i[key value expected_value start end prefix delimiter stream name holder data].freeze
  LONG = %i[version expected_version at after_version at_least_version lease claim].freeze
  TIMES = %i[time_ms from_time_ms from_ms to_ms].freeze

  def initialize(fields)
    @fields = fields
  end

  # Returns a field as the library takes it, or nil.
  def [](name)
    field = @fields[name]
    return field if field.nil?
    return field.unpack1("m0") if BYTES.include?(name)
    return Integer(field) if LONG.include?(name)
    return Time.at(Rational(field, 1000)) if TIMES.include?(name)

    name.end_with?("_ms") ? Rational(field, 1000) : field
  end

  def seconds(name) = self[name]&.to_f

  def list(name) = (@fields[name] || []).map { |fields| Command.new(fields) }

  # Returns the command with these fields of another one, unless it has its own.
  def with(other, *names) = Command.new(other.fields.slice(*names).merge(@fields))

  # Returns keywords for those of the fields that the command has. Some keywords have other names.
  def pick(*names, **renamed)
    names.to_h { |name| [name, name] }.merge(renamed).transform_values { |name| self[name] }.compact
  end

  # Does the same, and adds the collection and the timeout.
  def options(*names, **renamed)
    known = pick(:collection, *names, timeout: :timeout_ms, **renamed)
    self[:stray] == "option" ? known.merge(dry_run: true) : known
  end

  # Returns the further arguments that the library must refuse.
  def strays = self[:stray] == "argument" ? [{ collection: "other" }] : []

  # Does the same for a call on a collection that is already named.
  def within(...) = options(...).except(:collection)

  protected

  attr_reader :fields
end
