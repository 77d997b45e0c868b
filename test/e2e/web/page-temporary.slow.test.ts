import { expect, test } from 'vitest'
import { createPeer } from '../../../src/node/index.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { hasBrowser, sees } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'

const ui = useWebUi()

test.runIf(hasBrowser)(
  'the list of peers and the ring mark a temporary peer, whose end is no fault',
  async () => {
    await using folder = await tempFolder('page-temporary')
    const first = ui.cluster.peers[0]!
    await using peer = await createPeer({
      dataDirectory: folder.path,
      name: 'spot',
      temporary: true,
      workers: 1,
      tasks: 'threads',
      join: first.addresses(),
      meshKey: first.meshKey(),
    })
    await peer.ready()
    const page = await ui.open('')
    const row = page.getByRole('row').filter({ hasText: 'spot' }).filter({ hasText: 'temporary' })
    await row.waitFor()
    await page.locator('g.card.temporary').waitFor()
    expect(await page.locator('g.card.temporary').allTextContents()).toEqual([
      expect.stringMatching(/spot.*temp$/),
    ])

    await peer.stop()
    await sees(page, 'spot has left the mesh.')
    await row.waitFor({ state: 'detached' })
    await sees(page, 'Ready.')
  },
)
