import { inspect, stripVTControlCharacters } from 'node:util'
import { ShoalError } from '../../../base/errors.ts'
import { truncate } from '../../../base/printable.ts'
import { Mesh } from '../../../node/index.ts'
import { RDD } from '../../../rdd/client.ts'
import { describeReport } from '../../mesh/mesh-status.ts'
import { humanBytes } from '../../../base/units.ts'
import { NOTEBOOK } from '../config.ts'
import { rddBundle, tableBundle } from './dataset-bundle.ts'
import { preformatted } from './markup.ts'
import { isRow, isRows, rowsBundle } from './rows-table.ts'
import { isShowable, SHOW, type Bundle } from './showable.ts'
import { DataFrame, Table } from '../../../sql/client.ts'

/** Magic bytes by image type. */
const PICTURES = {
  'image/png': Buffer.from('89504e470d0a1a0a', 'hex'),
  'image/jpeg': Buffer.from('ffd8ff', 'hex'),
}

/** The MIME bundle for a value. It is synchronous wherever possible. */
export function bundleOf(value: unknown, signal: AbortSignal): Bundle | Promise<Bundle> {
  if (value instanceof Promise) return value.then(settled => bundleOf(settled, signal))
  if (isShowable(value)) {
    const bundle = value[SHOW]()
    return bundle instanceof Promise ? bundle.then(checked) : checked(bundle)
  }
  if (value instanceof DataFrame) return tableBundle(value.rdd, signal, { showsTypes: true })
  if (value instanceof Table) return tableBundle(value, signal)
  if (value instanceof RDD) return rddBundle(value, signal)
  if (value instanceof Mesh)
    return value
      .report({ signal })
      .then(report => preformatted(stripVTControlCharacters(describeReport(report)))[SHOW]())
  if (isRows(value)) return rowsBundle(value)
  return pictureOf(value) ?? { 'text/plain': truncate(inspect(value, { depth: 4 }), NOTEBOOK.textBytesMax) }
}

function pictureOf(value: unknown): Bundle | undefined {
  if (!(value instanceof Uint8Array)) return undefined
  const [type] =
    Object.entries(PICTURES).find(([, start]) => start.equals(value.subarray(0, start.length))) ?? []
  if (type === undefined) return undefined
  return {
    [type]: value.toBase64(),
    'text/plain': `a picture of ${humanBytes(value.length)}`,
  }
}

/** Any other bundle would make the notebook fail Jupyter's validation. */
function checked(bundle: unknown): Bundle {
  if (
    isRow(bundle) &&
    Object.entries(bundle).every(([type, data]) => typeof data === 'string' || type.endsWith('json'))
  )
    return bundle
  const reason = "it must give texts by MIME type, such as { 'text/html': '<b>bold</b>' }"
  throw new ShoalError('VALUE_REFUSED', { value: 'Jupyter.display', reason }, `Jupyter.display: ${reason}`)
}
