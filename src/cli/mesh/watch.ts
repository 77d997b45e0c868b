import { sleep } from '../../base/index.ts'
import { describeError } from '../terminal/error-report.ts'
import { Interrupted } from '../terminal/interrupt.ts'
import { print } from '../terminal/terminal.ts'
import { humanTime } from '../../base/units.ts'

export const WATCH_SECONDS_DEFAULT = 2

/** Moves the cursor home and erases what follows, so that the screen does not flicker. */
const REDRAW = '\x1b[H\x1b[J'
const CLEAR = '\x1b[2J'

/**
 * Polls and prints until Ctrl-C, which is a normal exit. A terminal is redrawn; other output is appended, one line per
 * poll with JSON. If a poll after the first fails, its error is printed and polling continues.
 * @param every seconds; true: WATCH_SECONDS_DEFAULT
 */
export async function watch<Seen>(
  poll: () => Promise<Seen>,
  describe: (seen: Seen) => string,
  every: number | true,
  { json, signal }: { json: boolean; signal: AbortSignal },
): Promise<void> {
  const everyMs = (every === true ? WATCH_SECONDS_DEFAULT : every) * 1_000
  const isScreen = process.stdout.isTTY === true && !json
  const show = (text: string): void => {
    if (isScreen) process.stdout.write(REDRAW)
    print(isScreen ? `${humanTime(Date.now())}, every ${everyMs / 1_000} s\n\n${text}` : text)
  }
  try {
    const first = await poll()
    if (isScreen) process.stdout.write(CLEAR)
    show(json ? JSON.stringify(first) : describe(first))
    for (;;) {
      await sleep(everyMs, { signal })
      try {
        const seen = await poll()
        show(json ? JSON.stringify(seen) : `${isScreen ? '' : '\n'}${describe(seen)}`)
      } catch (error) {
        signal.throwIfAborted()
        show(json ? JSON.stringify({ error: String(error) }) : describeError(error))
      }
    }
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error
  }
}
