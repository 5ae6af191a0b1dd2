# frozen_string_literal: true

# This file builds atomic adds, and computes the sums that a transaction shows [L-20].

module Rasputin
  module Internal
    # An add is the Hash of an AddOperation's fields.
    module Adds
      INT64 = (-(1 << 63)..(1 << 63) - 1)

      module_function

      def fields(key, amount, expires_in)
        { key: Arguments.key(key), expires_after_ms: Arguments.expiry(expires_in),
          amount: Arguments.number(Arguments.required(amount, "amount"), "amount", *INT64.minmax) }
      end

      # Takes nil for an absent key.
      def value_after(value, add)
        unless value.nil? || value.match?(/\A-?[0-9]+\z/)
          unmet("an add needs a value that is a decimal integer; set the key to one, or delete it")
        end
        fitting(fitting(value.to_i) + add[:amount]).to_s.b.freeze
      end

      # Joins an earlier write and an add, because a commit writes a key once. It returns the kind
      # and the fields of the result.
      def join(earlier, add)
        case earlier
        in nil then [:add, add]
        in { add: first } then [:add, first.merge(amount: fitting(first[:amount] + add[:amount]))]
        in { set: } then [:set, set.merge(value: value_after(set[:value], add))]
        else [:set, add.except(:amount).merge(value: value_after(nil, add))]
        end
      end

      def fitting(number)
        return number if INT64.cover?(number)

        unmet("an add goes beyond the integers of 64 bits; set the key to a number nearer to 0")
      end

      def unmet(message) = raise(Failure.unmet(message).to_error)
    end
  end
end
