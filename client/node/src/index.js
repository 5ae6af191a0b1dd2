// The entry point of rasputin-client, for `require` and `import`. The folder types/ documents it.
'use strict';

const { Client } = require('./client');
const {
  AlreadyExistsError,
  ClosedError,
  ConflictError,
  DeadlineExceededError,
  FailedPreconditionError,
  HistoryGoneError,
  InvalidArgumentError,
  NotFoundError,
  OffsetOutOfRangeError,
  OutcomeUnknownError,
  PermissionDeniedError,
  RasputinError,
  ResourceExhaustedError,
  UnauthenticatedError,
  UnavailableError,
} = require('./errors');

// Node finds the names for `import` by reading this statement, so it must list them plainly.
module.exports = {
  AlreadyExistsError,
  Client,
  ClosedError,
  ConflictError,
  DeadlineExceededError,
  FailedPreconditionError,
  HistoryGoneError,
  InvalidArgumentError,
  NotFoundError,
  OffsetOutOfRangeError,
  OutcomeUnknownError,
  PermissionDeniedError,
  RasputinError,
  ResourceExhaustedError,
  UnauthenticatedError,
  UnavailableError,
};
