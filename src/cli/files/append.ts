import { RepeatableContent } from '../../dht/client.ts'
import { readLocal } from '../../node/files/local/local-file.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import type { Settings } from '../settings.ts'
import { print, printJson } from '../terminal/terminal.ts'
import { humanBytes, humanMs } from '../../base/units.ts'
import { withAdvice } from './advice.ts'
import { noteDegraded } from './transfer-summary.ts'
import { splitTarget, withFiles } from './file-context.ts'

/** `shoal fs append`: appends all sources in one atomic operation. */
export async function appendFiles(
  args: readonly string[],
  options: { quiet?: boolean },
  settings: Settings,
): Promise<void> {
  const [locals, path] = splitTarget(args, '<path>')
  const sources = await Promise.all(locals.map(readLocal))
  await withFiles(settings, async ({ fs, signal }) => {
    const startedMs = performance.now()
    const known = sources.every(({ sizeBytes }) => sizeBytes !== undefined)
    using progress = new ByteProgress({
      label: path,
      ...(known && { totalBytes: sources.reduce((sum, { sizeBytes = 0 }) => sum + sizeBytes, 0) }),
      quiet: options.quiet === true,
    })
    const failure: { error?: unknown } = {}
    const all = async function* (): AsyncGenerator<Uint8Array, void> {
      try {
        for (const { bytes, openAt } of sources) yield* openAt?.(0) ?? bytes
      } catch (error) {
        failure.error = error
        throw error
      }
    }
    const content = sources.every(({ openAt }) => openAt !== undefined)
      ? new RepeatableContent(all, bytes => progress.add(bytes))
      : progress.measure(all())
    const adding = fs.append(path, content, { signal }).catch((error: unknown) => {
      // The mesh only sees the stream end; the local error has the cause.
      throw failure.error ?? error
    })
    const unknown = '`shoal fs stat` shows whether the bytes arrived'
    const added = await withAdvice(adding, {
      NOT_FOUND: 'make it with `shoal fs put` or `shoal fs touch`',
      CONNECTION_LOST: unknown,
      UNKNOWN_OUTCOME: unknown,
      TIMEOUT: unknown,
    })
    progress[Symbol.dispose]()
    if (settings.json) printJson({ path, ...added })
    else {
      const tookMs = performance.now() - startedMs
      print(`${path}: ${humanBytes(added.appended)} more, ${humanBytes(added.bytes)} now, ${humanMs(tookMs)}`)
    }
    noteDegraded(added, settings)
  })
}
