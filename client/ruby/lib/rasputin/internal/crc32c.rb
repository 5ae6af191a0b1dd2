# frozen_string_literal: true

# This file computes CRC-32C, for which Ruby has no library.

module Rasputin
  module Internal
    # A loop over bytes is slow in Ruby, but shifts and exclusive ors of long Integers run in C. So
    # the bytes become one Integer, which is shortened by adding multiples of the CRC's polynomial.
    # That does not change the checksum. A table takes the few thousand bytes that remain.
    module Crc32c
      # The bits are reflected: the lowest one stands for the highest power of x.
      POLYNOMIAL = 0x82f63b78
      ONE = 1 << 31
      MASK = 0xffffffff
      TABLE = Array.new(256) do |byte|
        8.times.reduce(byte) { |crc, _| crc.odd? ? (crc >> 1) ^ POLYNOMIAL : crc >> 1 }
      end.freeze
      # x^6777 + x^484 + x^100 + 1 is a multiple of the polynomial. Squaring doubles each exponent,
      # so it stays one if the exponents count bytes, or any power of two of bytes.
      DEGREE = 6777
      SECOND = 484
      THIRD = 100
      STEP = DEGREE - SECOND

      class << self
        def of(bytes)
          size = bytes.bytesize
          return by_table(MASK, bytes) ^ MASK if size < DEGREE + STEP

          number = integer_of(bytes) ^ MASK
          while size >= DEGREE + STEP
            scale = 1 << ((size / (DEGREE + STEP)).bit_length - 1)
            number = fold(number, 8 * scale)
            size -= STEP * scale
          end
          by_table(0, [number.to_s(16).reverse.ljust(2 * size, "0")].pack("h*")) ^ MASK
        end

        # Returns the checksum of two strings in a row, from theirs and the size of the second.
        def join(first, second, size)
          power = ONE >> 8
          size.bit_length.times do |bit|
            first = multiply(first, power) if size[bit] == 1
            power = multiply(power, power)
          end
          first ^ second
        end

        private

        def by_table(crc, bytes)
          bytes.each_byte { |byte| crc = TABLE[(crc ^ byte) & 0xff] ^ (crc >> 8) }
          crc
        end

        # Cancels the first STEP units, each of this many bits.
        def fold(number, bits)
          head = number & ((1 << (STEP * bits)) - 1)
          spread = head ^ (head << ((SECOND - THIRD) * bits)) ^ (head << (SECOND * bits))
          (number >> (STEP * bits)) ^ spread
        end

        # Reads the bytes as a little-endian number, seven times faster than through hexadecimal.
        # The header declares one Integer of exactly this length, so no byte can mean anything else.
        def integer_of(bytes)
          words = (bytes.bytesize + 1) / 2
          dump = ["\x04\x08l+\x04", words, bytes].pack("a5Va#{2 * words}")
          Marshal.load(dump) # rubocop:disable Security/MarshalLoad
        end

        def multiply(left, right)
          31.downto(0).reduce(0) do |product, bit|
            product ^= right if left[bit] == 1
            right = right.odd? ? (right >> 1) ^ POLYNOMIAL : right >> 1
            product
          end
        end
      end
    end
  end
end
