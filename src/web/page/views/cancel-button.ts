import { ApiError, send } from '../data/api-client.ts'
import type { LiveState } from '../data/connection.ts'
import { shorten } from '../model/format.ts'
import { openDialog } from '../parts/dialog.ts'
import { el, type Child } from '../parts/el.ts'
import { mayChange } from './view-props.ts'

/** Cancels a job or a query after a confirmation. Readers who may not change the mesh get no button. */
export function cancelButton({ id, name }: { id: string; name: string }, live: LiveState): Child {
  if (!mayChange(live)) return false
  const shown = shorten(name || id, 80)
  const onClick = (): void =>
    void openDialog({
      title: 'Cancel this job?',
      text: [el('b', shown), ' stops, and the program that started it gets an error.'],
      action: 'Cancel job',
      dismiss: 'Keep running',
      isDestructive: true,
      run: () => cancel(id),
    })
  return el('button.cancel', { 'aria-label': `Cancel ${shown}`, onClick }, 'Cancel')
}

async function cancel(id: string): Promise<void> {
  try {
    await send('POST', `/api/v1/jobs/${id.split('/').map(encodeURIComponent).join('/')}/cancel`)
  } catch (error) {
    // It has ended meanwhile, and the page shows how.
    if (!(error instanceof ApiError && error.code === 'JOB_UNKNOWN')) throw error
  }
}
