import { hasCode, ignoring } from '../../base/errors.ts'
import { FileClient, type FileEntry } from '../../dht/client.ts'
import { checksumOf } from '../../node/files/checksum.ts'
import { ByteProgress } from '../terminal/byte-progress.ts'
import { EXIT_FAILED, reportError } from '../terminal/error-report.ts'
import { Interrupted } from '../terminal/interrupt.ts'
import type { Settings } from '../settings.ts'
import { printJson, printPath } from '../terminal/terminal.ts'
import { oneOrAll, withFiles, type FileContext } from './file-context.ts'

/** Exit code of `shoal fs test` when the result is unknown: neither true (0) nor false (1). */
export const EXIT_UNKNOWN = 3

type TestName = 'exists' | 'directory' | 'file' | 'notEmpty' | 'empty'

const TESTS: Record<TestName, (entry: FileEntry) => boolean> = {
  exists: () => true,
  directory: ({ type }) => type === 'directory',
  file: ({ type }) => type === 'file',
  notEmpty: ({ type, sizeBytes, children = 0 }) => (type === 'file' ? sizeBytes : children) > 0,
  empty: ({ type, sizeBytes }) => type === 'file' && sizeBytes === 0,
}

/** `shoal fs test`: exits with 0 if all tests hold, and otherwise with 1. */
export async function testPath(
  path: string,
  chosen: Partial<Record<TestName, boolean>>,
  settings: Settings,
): Promise<void> {
  try {
    const holds = await withFiles(settings, async ({ fs, reading }) => {
      const entry = await fs.stat(path, reading).catch(ignoring('NOT_FOUND', 'NOT_A_DIRECTORY'))
      return (
        entry !== undefined && Object.entries(TESTS).every(([name, test]) => !(name in chosen) || test(entry))
      )
    })
    if (settings.json) printJson({ path, holds })
    if (!holds) process.exitCode = EXIT_FAILED
  } catch (error) {
    if (error instanceof Interrupted || hasCode(error, 'CONFIG_INVALID')) throw error
    reportError(error, settings)
    process.exitCode = EXIT_UNKNOWN
  }
}

/** `shoal fs checksum`, in the form of `sha256sum`, so that `sha256sum --check` can compare copies. */
export async function showChecksums(
  patterns: readonly string[],
  { quiet = false }: { quiet?: boolean },
  { fs, json, reading, expandAll }: FileContext,
): Promise<void> {
  const sums = []
  const entries = await expandAll(patterns)
  const paths = entries.length > 1 ? entries.map(({ path }) => path) : []
  const small = await FileClient.locateSmall(fs, paths, reading)
  for (const { path, name, sizeBytes } of entries) {
    using progress = new ByteProgress({ label: name, totalBytes: sizeBytes, quiet: quiet || small.has(path) })
    const sum = await checksumOf(
      fs,
      path,
      { ...reading, onBytes: bytes => progress.add(bytes) },
      small.get(path),
    )
    progress[Symbol.dispose]()
    if (json) sums.push(sum)
    else printPath(`${sum.value}  ${path}`)
  }
  if (json) printJson(oneOrAll(sums))
}
