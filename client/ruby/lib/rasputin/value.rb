# frozen_string_literal: true

# This file defines the base of all results.

module Rasputin
  # A frozen result with named fields, like Ruby 3.2's +Data+. Results are equal if their fields
  # are, and they work in +case ... in+. They are made with one keyword for each field.
  class Value
    class << self
      # @return [Array<Symbol>] the names of the fields
      attr_reader :members

      private

      # A field whose name ends in "?" gets a reader of that name, and a keyword without it.
      def fields(*readers)
        @members = readers.map { |reader| reader.to_s.delete_suffix("?").to_sym }.freeze
        readers.zip(members) do |reader, member|
          attr_reader member

          next if reader == member

          alias_method reader, member
          remove_method member
        end
        define_initialize
      end

      # Source text is several times faster here than instance_variable_set.
      def define_initialize
        class_eval <<~RUBY, __FILE__, __LINE__ + 1
          # def initialize(key:, value:) = (@key = key.freeze; @value = value.freeze; freeze)
          def initialize(#{members.map { |name| "#{name}:" }.join(", ")})
            #{members.map { |name| "@#{name} = #{name}.freeze" }.join("; ")}
            freeze
          end
        RUBY
      end
    end

    # @return [Hash{Symbol => Object}] the fields by their names
    def to_h = self.class.members.to_h { |name| [name, instance_variable_get(:"@#{name}")] }

    # Gives the fields to pattern matching.
    def deconstruct_keys(_keys) = to_h

    # Tells whether the other is of the same class and has equal fields.
    def ==(other) = other.instance_of?(self.class) && to_h == other.to_h

    # Tells whether the other is the same as a key of a Hash.
    def eql?(other) = other.instance_of?(self.class) && to_h.eql?(other.to_h)

    # @return [Integer] a hash of the class and the fields
    def hash = [self.class, to_h].hash

    # @return [String] the class and the fields
    def inspect
      "#<#{self.class.name} #{to_h.map { |name, field| "#{name}=#{field.inspect}" }.join(", ")}>"
    end
    alias to_s inspect
  end

  # Results with a binary +value+ can show it as text.
  module TextValue
    # @return [String, nil] the bytes of +value+ with the encoding UTF-8, which is not checked
    def text = value&.dup&.force_encoding(Encoding::UTF_8)
  end
end
