import { createRequire } from 'node:module'
import { afterEach, expect, test, vi } from 'vitest'
import { loadLibrary } from '../../../../src/sql/duckdb/library.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const require = createRequire(import.meta.url)
const manifest = require('@duckdb/node-api/package.json') as { version: string }
const installed = manifest.version
afterEach(() => void (manifest.version = installed))

test.each(['2.0.0', '1.6.0', '1.50.0', '1.4.4'])(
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
    expect(() => loadLibrary(version)).toThrow('SQL needs DuckDB 1.5')
    expect(await mesh.range(0, 3).count()).toBe(3)
  },
)

test('the error for another loaded DuckDB holds whether the program or a task has loaded it', async () => {
  await using mesh = createLocal()
  const planned = mesh.sql('select 1 as a')
  await planned.collect()
  using version = vi.spyOn(require('@duckdb/node-api/lib/version.js'), 'version')
  version.mockReturnValue('v2.0.0')
  await expect(mesh.execute('select 1')).rejects.toThrow(/the program or a task has loaded .* child process$/)
  await expect(planned.count()).rejects.toThrow(
    /the program or a task has loaded .* unless you use createLocal/,
  )
})

test('another patch release of DuckDB is accepted', async () => {
  manifest.version = '1.5.99-r.2'
  await using mesh = createLocal()
  expect(await mesh.sql('select 1 as a').collect()).toEqual([{ a: 1 }])
})

test('a query that was planned before an upgrade of DuckDB runs after it', async () => {
  await using mesh = createLocal()
  manifest.version = '1.5.0-r.1'
  const planned = mesh.sql('select 1 as a')
  await planned.columns()
  manifest.version = installed
  expect(await planned.collect()).toEqual([{ a: 1 }])
})

test.each(['1.50.0', '9.0.0'])('a plan of the unlisted DuckDB %s is refused', version => {
  expect(() => loadLibrary(version)).toThrow(`planned with DuckDB ${version}, and the peers run plans of 1.5`)
})
