import { humanTime } from '../../../base/units.ts'
import { linkTo } from '../data/address.ts'
import type { Upload, Uploads } from '../data/uploads.ts'
import { bytes, plural } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { TRASH } from './file-changes.ts'

/** Limit on queued and finished uploads in the list. Those that need attention are always shown. */
const INACTIVE_SHOWN = 8

export function uploadButton(uploads: Uploads, folder: string): Child {
  const onChange = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    uploads.add(folder, currentTarget.files ?? [])
    // Otherwise choosing the same file again would fire no change event.
    currentTarget.value = ''
  }
  return el(
    'label.button',
    { title: 'Or drop files here' },
    'Upload',
    el('input.spoken', { type: 'file', multiple: true, onChange }),
  )
}

export function uploadList(uploads: Uploads): Child {
  const { all } = uploads
  const shown = all.filter(
    ({ state, existing }, at) =>
      at < INACTIVE_SHOWN || existing !== undefined || (state !== 'waiting' && state !== 'stored'),
  )
  const stored = all.filter(({ state }) => state === 'stored').length
  return el(
    'ul.uploads',
    { 'aria-live': 'polite' },
    shown.map(upload =>
      el('li', { class: upload.state }, el('b', upload.path), ' ', stateOf(upload, uploads)),
    ),
    shown.length < all.length && el('li', `${stored} of ${plural(all.length, 'file')} are stored.`),
  )
}

function sizeAndDate(sizeBytes: number, modifiedMs: number): string {
  return `${bytes(sizeBytes)}, changed ${humanTime(modifiedMs).slice(0, -':00'.length)}`
}

function stateOf(upload: Upload, uploads: Uploads): Child {
  const { state, file, existing, approved, sentBytes, reason } = upload
  const drop = (word: string): Child => el('button', { onClick: () => uploads.drop(upload) }, word)
  switch (state) {
    case 'waiting':
    case 'sending':
      return [el('progress', { max: file.size, value: sentBytes, 'aria-label': 'Sent' }), drop('Cancel')]
    case 'swapping':
      return el('progress', { 'aria-label': 'Replacing' })
    case 'stored':
      return el(
        'span',
        `is stored, ${bytes(file.size)}.`,
        existing !== undefined && [
          ' The old file is in ',
          el('a', { href: linkTo('files', TRASH) }, 'the trash'),
          '.',
        ],
      )
    case 'taken':
      return [
        el(
          'span',
          approved === undefined ? 'exists already' : 'has changed meanwhile',
          `: ${sizeAndDate(existing!.sizeBytes, existing!.modifiedMs)}. `,
          `Yours: ${sizeAndDate(file.size, file.lastModified)}. Replace moves the old file to the trash.`,
        ),
        el('button', { onClick: () => uploads.replace(upload) }, 'Replace'),
        drop('Keep'),
      ]
    case 'failed':
      return [el('span', `failed: ${reason}`), drop('Close')]
  }
}
