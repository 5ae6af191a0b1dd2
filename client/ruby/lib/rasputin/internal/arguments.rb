# frozen_string_literal: true

# This file turns the arguments of users into the values of fields.

module Rasputin
  module Internal
    # A wrong class raises TypeError, and a wrong value InvalidArgumentError. Unless a method says
    # otherwise, nil stays nil. Strings are copied, so that a later change cannot reach a request.
    # Ruby itself refuses unknown keywords and further arguments, so options within options are
    # passed on as keywords too [L-41].
    module Arguments
      TAKEN_AS_BYTES = [Encoding::UTF_8, Encoding::BINARY, Encoding::US_ASCII]
                       .to_h { [_1, true] }.compare_by_identity.freeze
      UINT32_MAX = (1 << 32) - 1
      UINT64_MAX = (1 << 64) - 1

      module_function

      def refuse(message)
        raise InvalidArgumentError.new(message, code: :invalid_argument, reason: :invalid_argument)
      end

      def wrong_type(name, wanted, given)
        raise TypeError, "#{name} must be #{wanted}, not #{given.class}"
      end

      # Text is taken as UTF-8 [L-9]. Converting other encodings would give different Strings one
      # key, and would damage a binary file that was read under such a locale. It refuses nil.
      def bytes(given, name)
        string = String.try_convert(given) || wrong_type(name, "a String", given)
        return string.b if TAKEN_AS_BYTES.key?(string.encoding) || string.ascii_only?

        refuse("#{name} has the encoding #{string.encoding}; pass string.encode(\"UTF-8\") for " \
               "its text, or string.b for its bytes")
      end

      # Converts a name, which may be a Symbol. It refuses nil.
      def text(given, name)
        string = bytes(given.is_a?(Symbol) ? given.name : given, name)
        string.force_encoding(Encoding::UTF_8)
        string.valid_encoding? ? string : refuse("#{name} must be valid UTF-8")
      end

      def optional_text(given, name) = given.nil? ? nil : text(given, name)

      def tag(given)
        tag = optional_text(given, "tag")
        return tag.freeze if tag.nil? || tag.match?(/\A[A-Za-z0-9._-]{1,64}\z/)

        refuse("tag must have 1 to 64 ASCII letters, digits, dots, hyphens and underscores")
      end

      def list(given, name)
        given.is_a?(Enumerable) && !given.is_a?(Hash) ? given : wrong_type(name, "a list", given)
      end

      # Takes a Hash or a list of pairs.
      def pairs(given, name)
        return given if given.nil? || given.is_a?(Hash)
        return given if given.is_a?(Array) && given.all? { _1.is_a?(Array) && _1.size == 2 }

        wrong_type(name, "a Hash or an Array of pairs", given)
      end

      def texts(given, name)
        pairs(given, name).to_h { |key, value| [text(key, name), text(value, name)] }
      end

      # Ruby would ignore a block that looks as if it chose what the call applies to.
      def no_block(block)
        raise ArgumentError, "this call takes no block; use scan to choose items" if block
      end

      def collection(given) = given.nil? ? nil : text(given, "collection")

      # Names the default too, so that a transaction has one name for each collection.
      def full_collection(given)
        name = collection(given)
        name.nil? || name.empty? ? "default" : name
      end

      # The API would take an empty key as none, and repeat the write [L-33].
      def idempotency_key(given)
        return if given.nil?

        key = Limits.at_most(text(given, "idempotency_key"), Limits::IDEMPOTENCY_KEY_BYTES,
                             "idempotency_key")
        key.empty? ? refuse("idempotency_key is empty; give it a name, or pass nil") : key
      end

      # The API would take an empty position as "from now on" [L-44]. It refuses nil.
      def position(given, instead)
        if given.is_a?(Numeric)
          refuse("after takes a position, because a number does not say which cluster gave it; " \
                 "save positions, or pass the number #{instead}")
        end
        position = text(given, "after")
        position.empty? ? refuse("after is empty; pass a saved position, or nil") : position
      end

      # The API would take an empty name as none. It refuses nil.
      def subscriber(given)
        name = text(given, "name")
        name.empty? ? refuse("the name of the subscriber is empty; give it one") : name
      end

      # The first line is a shortcut for ordinary keys, which pipelines need.
      def key(given)
        return given.b if given.is_a?(String) && given.ascii_only? && Limits.key?(given)

        Limits.key(bytes(given, "key"))
      end

      def value(given, name = "value") = Limits.value(bytes(given, name))

      def optional_value(given, name) = given.nil? ? nil : value(given, name)

      def number(given, name, least = 0, most = UINT64_MAX)
        return if given.nil?

        wrong_type(name, "an Integer", given) unless given.is_a?(Integer)
        return given if given.between?(least, most)

        refuse("#{name} is #{given}, but must be from #{least} to #{most}")
      end

      def required(given, name) = given.nil? ? wrong_type(name, "given", given) : given

      def partition(given) = number(given, "partition", 0, UINT32_MAX)

      # The API would take 0 as "no condition" [L-9].
      def version(given, name) = number(given, name, 1)

      def lease(given) = number(given.is_a?(ClientLease) ? given.id : given, "lease", 1)

      # Returns true or nil. The String "false" must not count as true.
      def flag(given, name)
        return unless given

        given.equal?(true) || wrong_type(name, "true, false or nil", given)
      end

      def consistency(read_index) = flag(read_index, "read_index") && :CONSISTENCY_READ_INDEX

      def durability(quorum) = flag(quorum, "quorum") && :DURABILITY_QUORUM

      def seconds(given, name)
        return if given.nil?

        wrong_type(name, "a number of seconds", given) unless given.is_a?(Numeric)
        seconds = given.to_f
        return seconds if seconds.finite? && seconds >= 0

        refuse("#{name} is #{seconds}, but must be finite and not negative")
      end

      def timeout(given, name = "timeout")
        seconds = seconds(given, name)
        seconds&.zero? ? refuse("#{name} must be more than 0") : seconds
      end

      # Rounds up [L-7]. The Float 0.1 is slightly more than a tenth, and yet means 100 ms.
      def milliseconds(given, name)
        seconds = seconds(given, name)
        seconds && number((seconds.rationalize * 1000).ceil, "#{name} in milliseconds")
      end

      # The API would take 0 as "never".
      def expiry(given)
        expiry = milliseconds(given, "expires_in")
        expiry&.zero? ? refuse("expires_in must be more than 0; pass nil for never") : expiry
      end

      # In most fields, the API would take the time 0 as "now" or as "no end".
      def time(given, name, least = 1)
        return if given.nil?

        wrong_type(name, "a Time", given) unless given.is_a?(Time)
        number((given.to_r * 1000).floor, "#{name} in milliseconds since 1970", least)
      end

      # Returns the one pair of the choices that is not nil, as a Hash.
      def one_of(choices, optional: false)
        chosen = choices.compact
        return chosen if chosen.size == 1 || (optional && chosen.empty?)

        refuse("pass #{optional ? "at most" : "exactly"} one of #{choices.keys.join(", ")}")
      end
    end
  end
end
