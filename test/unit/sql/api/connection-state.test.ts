import { describe, expect, onTestFinished, test } from 'vitest'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { RemoteFiles } from '../../../../src/rdd/io/remote/remote-files.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { fixVersions, hasUsedView, restrictToTables, watchInputs } from '../../../../src/sql/serving.ts'

/** Another object with the same members, as one would make to count requests. */
function copyOf(files: RemoteFiles): RemoteFiles {
  const methods = Object.getOwnPropertyNames(RemoteFiles.prototype).map(name => [
    name,
    typeof files[name] === 'function' ? files[name].bind(files) : files[name],
  ])
  return Object.assign(Object.fromEntries(methods), files)
}

describe.each([
  ['wrapped', (files: RemoteFiles) => new RemoteFiles(files)],
  ['copied', copyOf],
])('a connection whose file resolver is %s', (_, replacementOf) => {
  async function start() {
    const warnings: string[] = []
    const mesh = createLocal({ onWarning: text => warnings.push(text) })
    onTestFinished(() => mesh.close())
    await mesh.execute(`
      create table sales as select 1 as id;
      create table salaries as select 2 as id;
      create view payroll as from salaries`)
    const environment = environmentOf(mesh)
    const replaceResolver = () => void (environment.files = replacementOf(environment.files))
    return { mesh, warnings, replaceResolver }
  }

  test('still restricts a reader to its grants', async () => {
    const { mesh, replaceResolver } = await start()
    restrictToTables(mesh, ['sales', 'payroll'])
    replaceResolver()
    await expect(mesh.sql('from salaries').collect()).rejects.toThrow('there is no table salaries')
    await expect(mesh.sql("from '/tables/salaries'").collect()).rejects.toMatchObject({
      code: 'ACCESS_DENIED',
    })
    const listed = await mesh.sql('show tables').collect()
    expect(listed.map(({ name }) => name)).toEqual(['payroll', 'sales'])
    expect(await mesh.sql('from sales').collect()).toEqual([{ id: 1 }])
    expect(hasUsedView(mesh)).toBe(false)
    expect(await mesh.sql('from payroll').collect()).toEqual([{ id: 2 }])
    replaceResolver()
    expect(hasUsedView(mesh)).toBe(true)
  })

  test('still tells the result cache what a query reads', async () => {
    const { mesh, replaceResolver } = await start()
    const paths = new Set<string>()
    watchInputs(mesh, async input => void paths.add(input.kind === 'directory' ? input.path : input.kind))
    replaceResolver()
    await mesh.sql('from payroll').collect()
    expect([...paths]).toEqual(['/tables/payroll', '/tables/salaries'])
  })

  test('still reads the versions that a transaction has fixed', async () => {
    const { mesh, replaceResolver } = await start()
    fixVersions(mesh, new Map())
    await mesh.sql('from sales').collect()
    await mesh.execute('insert into sales values (3)')
    replaceResolver()
    expect(await mesh.sql('from sales').collect()).toEqual([{ id: 1 }])
  })

  test('still fences the result table of newRows', async () => {
    const { mesh, replaceResolver } = await start()
    const input = mesh.parallelize([{ id: 1 }, { id: 3 }])
    for await (const { rows } of mesh.newRows(input, { key: 'id', missingIn: 'sales' })) {
      replaceResolver()
      await expect(rows.saveAsTable('sales', { mode: 'overwrite' })).rejects.toThrow('running newRows() loop')
      await rows.saveAsTable('sales', { mode: 'append' })
    }
    expect(await mesh.sql('from sales order by id').collect()).toEqual([{ id: 1 }, { id: 3 }])
  })

  test('still warns of a write without the txn of its batch', async () => {
    const { mesh, warnings, replaceResolver } = await start()
    for await (const { rows } of mesh.tableChanges('sales', { checkpoint: 'copy' })) {
      replaceResolver()
      await mesh.parallelize(await rows.select('id').collect()).saveAsTable('salaries', { mode: 'append' })
    }
    expect(warnings).toEqual([expect.stringContaining('/tables/salaries was written without a txn')])
  })
})
