// Lets producers and pipelines say what they give up when the process exits [L-28]. Their calls
// keep the event loop alive, so they need no hook to finish, and `exit` has no time for that.
'use strict';

/** @type {Set<() => void>} */
const warnings = new Set();

function warnAll() {
  for (const warn of warnings) warn();
}

/**
 * Says whether `warn` is to run at the exit.
 * @param {() => void} warn
 * @param {boolean} due
 */
function warnAtExit(warn, due) {
  if (due) {
    if (warnings.size === 0) process.on('exit', warnAll);
    warnings.add(warn);
  } else if (warnings.delete(warn) && warnings.size === 0) process.off('exit', warnAll);
}

module.exports = { warnAtExit };
