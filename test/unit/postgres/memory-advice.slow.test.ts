import { expect, test } from 'vitest'
import { connectTo, useListener } from '../../support/postgres/use-listener.ts'

const server = useListener({ memoryBytes: 512 * 2 ** 20 })

test('a reader gets the advice of TASK_MEMORY, unless its query names a view', async () => {
  const greedy = `select string_agg(repeat('x', 1000) || range) as s from range(3000000)`
  await server.peer.mesh.execute(`create view greedy as ${greedy}`)
  await server.addReader('finance', 'right', ['greedy'])
  const { values } = await connectTo(server.url('finance', 'right'))
  await expect(values('from greedy')).rejects.toMatchObject({
    code: '53200',
    message: "the query has failed with TASK_MEMORY; the peer's log has the cause",
  })
  await expect(values(greedy)).rejects.toMatchObject({
    code: '53200',
    message: expect.stringContaining('string_agg(): aggregate fewer values'),
  })
  const translated = await connectTo(server.url('finance', 'right'), 'shoal_pg')
  await expect(translated.values('select * from greedy')).rejects.toThrow("TASK_MEMORY; the peer's log")
})
