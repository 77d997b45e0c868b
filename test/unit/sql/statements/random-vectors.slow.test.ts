import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'
import { compareRandomChanges } from '../../../support/sql/random-changes.ts'

/** Runs a history. @returns the changes of each version that has any */
async function changesOf(seed, hasVectors) {
  await using mesh = createLocal({ onWarning: () => undefined })
  const changes = []
  let marked = 0
  const versions = await compareRandomChanges(mesh, seed, runs(14, 40), {
    properties: `tblproperties (delta.enableDeletionVectors = ${hasVectors})`,
    async onCommit(version) {
      marked += mesh.files.list('/tables/t').filter(path => path.endsWith('.bin')).length
      const query = mesh.sql(
        `select * exclude (_commit_version) from table_changes('t', ${version}) order by all`,
      )
      // A RESTORE that drops a column has no changes to read.
      const rows = await query
        .collect()
        .catch(error => (error.code === 'SQL_INVALID' ? [error.code] : Promise.reject(error)))
      if (rows.length > 0) changes.push(rows)
    },
  })
  for (const [version, rows] of versions)
    expect(await mesh.sql(`from t at (version => ${version}) order by all`).collect()).toEqual(rows)
  expect(marked > 0).toBe(hasVectors)
  return changes
}

test.each(Array.from({ length: runs(2, 8) }, (_, seed) => seed + 1))(
  'random statements with seed %i give the same versions and changes with and without deletion vectors',
  async seed => expect(await changesOf(seed, true)).toEqual(await changesOf(seed, false)),
)
