import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { startShoal } from '../../support/cli/cli-process.ts'
import { freePort } from '../../support/net/free-port.ts'
import { expectAccessible, hasBrowser, sees, useBrowser } from '../../support/web/use-browser.ts'

const open = useBrowser()

/** Four of its five calls finish. */
const PROGRAM = `export default mesh =>
  mesh.range(0, 5, 1, 1).mapAsync(n => (n < 4 ? n : new Promise(() => {}))).count({ name: 'orphan' })`

test.runIf(hasBrowser).each([
  { how: 'alone', cause: 'its requester was not heard of' },
  // The next leader knows the job only from the log.
  { how: 'with the leader', cause: 'its requester is gone' },
])('a job whose requester dies $how shows that cause, and no running call', async ({ how, cause }) => {
  await using local = new CliMesh('page-requester')
  await local.up('--peers', '1', '--workers', '1', '--http', `127.0.0.1:${await freePort()}`)
  await writeFile(join(local.cwd, 'job.ts'), PROGRAM)
  const requester = startShoal(['run', 'job.ts'], { cwd: local.cwd })
  onTestFinished(() => requester.kill('SIGKILL'))
  const { url, token } = await local.json<{ url: string; token: string }>('open')
  const page = await open(`${url}jobs?token=${token}`)
  await page.getByRole('link', { name: 'orphan', exact: true }).click()
  await sees(page, '4 calls finished, 1 running')

  if (how === 'with the leader') local.kill('p1')
  requester.kill('SIGKILL')
  await requester.ended
  if (how === 'with the leader') await local.run('start', 'p1')
  // The reload replaces the live events with the stored ones.
  for (const reloads of [false, true]) {
    if (reloads) await page.reload()
    await page.locator('h1 .pill.cancelled').waitFor()
    await sees(page, cause)
    expect(await page.getByText('calls finished').textContent()).toMatch(/4 calls finished, [\d.]+\/(s|min)$/)
    expect(await page.locator('.bar.running').count()).toBe(0)
  }
  await expectAccessible(page, 'job without requester')
  await page.getByRole('link', { name: 'Jobs', exact: true }).first().click()
  await page.locator('table.jobs').getByText(cause).waitFor()
})
