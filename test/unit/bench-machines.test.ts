import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { tablesIn } from '../../scripts/bench/machines/inputs.ts'
import { countsOf } from '../../scripts/bench/machines/plan-rows.ts'
import { Cgroup, cpuControllers } from '../../scripts/bench/network/cgroup.ts'
import { Judge } from '../../scripts/bench/tpch/judge.ts'
import { tempFolder } from '../support/temp-folder.ts'

test('the controllers of cgroup v1 are found whether they are mounted together or apart', () => {
  const mount = (name: string): string => `cgroup /sys/fs/cgroup/${name} cgroup rw,relatime,${name} 0 0\n`
  expect(cpuControllers(mount('cpuset') + mount('cpu') + mount('cpuacct'))).toEqual({
    version: 1,
    limiting: '/sys/fs/cgroup/cpu',
    counting: '/sys/fs/cgroup/cpuacct',
  })
  expect(cpuControllers(mount('cpu,cpuacct'))).toEqual({
    version: 1,
    limiting: '/sys/fs/cgroup/cpu,cpuacct',
    counting: '/sys/fs/cgroup/cpu,cpuacct',
  })
  expect(() => cpuControllers(mount('memory'))).toThrow('neither cgroup v2 nor')
})

test('a group of cgroup v2 needs the cpu controller, and uses the files of that version', async () => {
  await using folder = await tempFolder('cgroup')
  const root = join(folder.path, 'unified')
  await mkdir(root)
  const mountTable = `cgroup2 ${root} cgroup2 rw,nosuid 0 0\n`
  await writeFile(join(root, 'cgroup.subtree_control'), 'cpuset memory\n')
  expect(() => cpuControllers(mountTable)).toThrow('does not list the cpu controller')

  await writeFile(join(root, 'cgroup.subtree_control'), 'cpuset cpu memory\n')
  const group = new Cgroup('host', cpuControllers(mountTable))
  group.create()
  group.limit(0.2)
  expect(await readFile(join(root, 'host/cpu.max'), 'utf8')).toBe('4000 20000')
  group.limit(Infinity)
  expect(await readFile(join(root, 'host/cpu.max'), 'utf8')).toBe('max 20000')
  await writeFile(join(root, 'host/cpu.stat'), 'usage_usec 2500\nuser_usec 2000\n')
  expect(group.usedMs()).toBe(2.5)
})

test('a query needs the tables that it reads, and not those that a column or a text names', async () => {
  using duck = await Judge.open()
  const sql = `select n_name as part, 'region' from Nation where exists (from supplier)`
  expect(await tablesIn(duck, sql, ['region', 'nation', 'part', 'supplier'])).toEqual(['nation', 'supplier'])
})

test('a broadcast counts as built and fetched by each task, and the probing input as not built', () => {
  const step = { how: 'in place', what: 'rows' }
  const counts = countsOf([
    {
      ...step,
      tasks: 2,
      operations: ['scan'],
      rows: 10,
      inputs: [{ table: '/a', isBroadcast: false, rows: 500 }],
    },
    {
      ...step,
      tasks: 100,
      operations: ['scan', 'join'],
      rows: 7,
      inputs: [
        { step: 0, isBroadcast: true },
        { table: '/b', isBroadcast: false, rows: 90_000 },
        { table: '/c', isBroadcast: false, rows: 300 },
      ],
    },
    { ...step, tasks: 1, operations: ['sort'], inputs: [{ step: 1, isBroadcast: false }] },
  ])
  expect(counts).toEqual({ tasks: 103, built: 1_300, fetched: 1_007 })
})
