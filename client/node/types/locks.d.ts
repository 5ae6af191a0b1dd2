// The types for fair locks between processes, and for elections.

import type { Bytes, CallOptions, Cursor, InCollection } from './basics';

/** The options of a candidate. The timeout applies to each call, and the signal to the wait. */
export interface CampaignOptions extends CallOptions {
  /** The lock of a holder that has died is free after this time. The default is 10 seconds. */
  ttlMs?: number | undefined;
  /**
   * The result is `null` if the lock is not acquired in about this time. With 0, only a free lock
   * is taken, and an outage is an error. The default is to wait for ever, also through outages.
   * A wait that ends without any answer from a node gives an `UnavailableError`.
   */
  waitMs?: number | undefined;
}

/** The options of a lock. */
export interface LockOptions extends CampaignOptions, InCollection {
  /** The key has this value of up to 64 KiB while the lock is held. */
  holder?: Bytes | undefined;
}

/**
 * A lock that was acquired. It keeps the process alive, and disposing of it releases it.
 * A holder may pause and lose it unawares, so let each write depend on `guard` or `token`.
 */
export interface Lock extends AsyncDisposable {
  /** The fencing token is higher for each later holder. */
  readonly token: bigint;
  /** This comparison for commits and for a transaction's `require` holds while the lock is held. */
  readonly guard: Readonly<{ collection: string; key: Buffer; version: bigint }>;
  /** The lock is gone or may go soon, so stop what it protects. This never turns false again. */
  readonly lost: boolean;
  /** This signal aborts when the lock is lost, with an error that says why. */
  readonly signal: AbortSignal;
  /** Resolves when the lock is lost. */
  waitUntilLost(options?: Pick<CallOptions, 'signal'>): Promise<void>;
  /** Frees the lock. After an error, it is free when its time to live has passed. */
  release(options?: CallOptions): Promise<void>;
}

/** The winner of an election. */
export interface Leader {
  name: Buffer;
  /** This is the token of the leader's lock. */
  term: bigint;
}

/** Chooses one leader at a time. The leader is whoever holds the lock of a key. */
export interface Election {
  /** Waits to become the leader. Releasing the lock resigns. */
  campaign(name: Bytes, options?: CampaignOptions & { waitMs?: undefined }): Promise<Lock>;
  /** Waits at most `waitMs` to become the leader. */
  campaign(name: Bytes, options: CampaignOptions): Promise<Lock | null>;
  /** Resolves to the present leader, or to `null` if there is none. */
  leader(options?: CallOptions): Promise<Leader | null>;
  /** Delivers the present leader and then each change. It may skip short terms. */
  observe(options?: CallOptions): Cursor<Leader | null>;
}
