import { createRequire } from 'node:module'
import { afterEach, expect, test, vi } from 'vitest'
import { loadLibrary } from '../../../../src/sql/duckdb/library.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const require = createRequire(import.meta.url)
const manifest = require('@duckdb/node-api/package.json') as { version: string }
const installed = manifest.version
afterEach(() => void (manifest.version = installed))

test.each(['2.0.0', '2.1.0', '1.5.6'])(
  'DuckDB %s is rejected with an error that names the version to install',
  async version => {
    manifest.version = `${version}-r.1`
    await using mesh = createLocal()
    await expect(mesh.execute('select 1')).rejects.toMatchObject({
      code: 'PACKAGE_MISSING',
      details: { have: version },
      message: expect.stringContaining(
        `installed ${version}: run \`npm install @duckdb/node-api@${installed}\``,
      ),
    })
    expect(() => loadLibrary(version)).toThrow('SQL needs DuckDB 2.0.1 or a later 2.0.x')
    expect(await mesh.range(0, 3).count()).toBe(3)
  },
)

test.for(['v1.5.6', 'v2.0.0'])(
  'the error for a loaded DuckDB %s holds whether the program or a task has loaded it',
  async loaded => {
    await using mesh = createLocal()
    const planned = mesh.sql('select 1 as a')
    await planned.collect()
    using version = vi.spyOn(require('@duckdb/node-api/lib/version.js'), 'version')
    version.mockReturnValue(loaded)
    await expect(mesh.execute('select 1')).rejects.toThrow(
      /the program or a task has loaded .* child process$/,
    )
    await expect(planned.count()).rejects.toThrow(
      /the program or a task has loaded .* unless you use createLocal/,
    )
  },
)

test('a later patch release of DuckDB is accepted', async () => {
  manifest.version = '2.0.10-r.2'
  await using mesh = createLocal()
  expect(await mesh.sql('select 1 as a').collect()).toEqual([{ a: 1 }])
})

test('a query that was planned before an upgrade of DuckDB runs after it', async () => {
  await using mesh = createLocal()
  const planned = mesh.sql('select 1 as a')
  await planned.columns()
  manifest.version = '2.0.10-r.1'
  expect(await planned.collect()).toEqual([{ a: 1 }])
})

test.each(['1.50.0', '9.0.0'])('a plan of the unlisted DuckDB %s is refused', version => {
  expect(() => loadLibrary(version)).toThrow(`planned with DuckDB ${version}, and the peers run plans of 1.5`)
})
