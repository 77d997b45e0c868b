import { expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'

test('shoal up names the options that running peers ignore, and those that a restart drops', async () => {
  await using mesh = new CliMesh('up-options')
  const up = async (...args: string[]) => (await mesh.run('up', '--peers', '1', '--no-http', ...args)).stderr
  expect(await up('--memory', '512mb', '--listen', '127.0.0.1:0')).toBe('')
  expect(await up('--memory', '512mb')).toBe('')
  expect(await up('--memory', '1gb')).toMatch(
    /^--memory does not change the peers that already ran \(p1\).*\n$/,
  )
  await mesh.run('down')
  expect(await up()).toMatch(/^--memory of the last start no longer applies to p1.*\n$/)
})

test('shoal up says why a peer that has left for good exits', async () => {
  await using mesh = new CliMesh('up-drained')
  await mesh.up('--peers', '2', '--workers', '1', '--no-http')
  expect(await mesh.run('drain', 'p2', '--for-good', '--degraded')).toMatchObject({ code: 0 })
  await mesh.run('stop', 'p2')
  expect(await mesh.run('up', '--no-http')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('for good'),
  })
})
