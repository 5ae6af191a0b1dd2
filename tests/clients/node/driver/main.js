// The driver of the Node library: one JSON command a line, as tests/clients/README.md defines.

const { createInterface } = require('node:readline');
const { RasputinError } = require('rasputin-client');
const { COMMANDS, Session } = require('./commands');
const { errorOf, parseCommand, printAnswer } = require('./json');

/** Answers one command. An error that is not the library's own ends the driver. */
async function answer(session, command) {
  if (command.op === 'parallel') {
    return { ok: await Promise.all(command.commands.map((each) => answer(session, each))) };
  }
  const signal =
    command.cancelAfterMs === undefined ? undefined : AbortSignal.timeout(command.cancelAfterMs);
  try {
    return { ok: (await COMMANDS[command.op](session, { ...command, signal })) ?? null };
  } catch (error) {
    if (signal?.aborted && error === signal.reason) return { cancelled: true };
    if (error instanceof RasputinError) return { error: errorOf(error) };
    throw error;
  }
}

async function main() {
  const session = new Session();
  for await (const line of createInterface({ input: process.stdin })) {
    const command = parseCommand(line);
    process.stdout.write(`${printAnswer(await answer(session, command))}\n`);
    if (command.op !== 'end_unclosed') continue;
    if (command.atOnce) process.exit();
    process.stdin.destroy();
    return;
  }
  await session.client?.close().catch(() => {});
}

main();
