import { afterEach, vi } from 'vitest'
import { commitName, LOG_FOLDER } from '../../../src/sql/delta/log/log-files.ts'
import type { Snapshot } from '../../../src/sql/delta/log/snapshot.ts'
import { loadSnapshot } from '../../../src/sql/delta/log/table-log.ts'
import { createLocal } from '../../../src/sql/index.ts'
import { commitOf } from './delta-logs.ts'

export const T = '/tables/t'

/** Helpers for the table `t` in a local context, which is emptied after each test. */
export function useLocalTable() {
  const warnings: string[] = []
  const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  const { files } = mesh
  afterEach(() => {
    vi.restoreAllMocks()
    files.clear()
    warnings.length = 0
  })
  const latest = async (): Promise<Snapshot> => (await loadSnapshot(files, T))!
  return {
    mesh,
    warnings,
    latest,
    rows: async (text: string, options = {}): Promise<unknown[][]> => {
      const { table } = await mesh.execute(text, { integers: 'number', ...options })
      return (await table!.collect()).map(row => Object.values(row))
    },
    /** Commits as another program would. */
    commit: async (...actions: object[]): Promise<void> => {
      const { version = -1 } = (await loadSnapshot(files, T)) ?? {}
      files.write(`${T}/${LOG_FOLDER}/${commitName(version + 1)}`, commitOf(actions))
    },
    /** Runs `instead` in place of the next rename that publishes a commit. */
    atPublish: (instead: (publish: () => Promise<void>) => Promise<void>): void => {
      const real = files.store.rename.bind(files.store)
      const spy = vi.spyOn(files.store, 'rename').mockImplementation(async (from, to, options) => {
        if (!/_delta_log\/\d+\.json$/.test(to)) return await real(from, to, options)
        spy.mockRestore()
        await instead(() => real(from, to, options))
      })
    },
  }
}
