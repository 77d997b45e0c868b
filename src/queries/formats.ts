/** Result formats and content negotiation. */

/** The media types of each format; responses use the first. The order of formats breaks ties. */
const MEDIA_TYPES = {
  json: ['application/json'],
  ndjson: ['application/x-ndjson'],
  csv: ['text/csv'],
  parquet: ['application/vnd.apache.parquet', 'application/parquet', 'application/x-parquet'],
} as const

export type ResultFormat = keyof typeof MEDIA_TYPES

const FORMATS: readonly ResultFormat[] = ['json', 'ndjson', 'csv', 'parquet']

export const OFFERED_TYPES = FORMATS.map(format => MEDIA_TYPES[format][0])

export function contentTypeOf(format: ResultFormat): string {
  return MEDIA_TYPES[format][0] + (format === 'parquet' ? '' : '; charset=utf-8')
}

interface MediaRange {
  name: string
  quality: number
  /** 2 for a type, 1 for all subtypes of one, 0 for all types. */
  specificity: number
  place: number
}

/** The format for an `Accept` header (RFC 9110, 12.5.1): by quality, then by specificity, then by the client's order. */
export function acceptedFormat(accept = ''): ResultFormat | undefined {
  const ranges = (accept.trim() === '' ? '*/*' : accept).toLowerCase().split(',').map(mediaRange)
  const liked = FORMATS.flatMap(format => {
    const [range] = ranges
      .filter(({ name }) => covers(name, MEDIA_TYPES[format]))
      .toSorted((a, b) => b.specificity - a.specificity)
    return range !== undefined && range.quality > 0 ? [{ format, ...range }] : []
  })
  liked.sort((a, b) => b.quality - a.quality || b.specificity - a.specificity || a.place - b.place)
  return liked[0]?.format
}

function mediaRange(text: string, place: number): MediaRange {
  const [name = '', ...parameters] = text.split(';').map(part => part.trim())
  const quality = Number(parameters.find(each => each.startsWith('q='))?.slice(2) ?? 1)
  return { name, quality, specificity: name === '*/*' ? 0 : name.endsWith('/*') ? 1 : 2, place }
}

function covers(range: string, types: readonly string[]): boolean {
  return range === '*/*' || types.some(type => range === type || range === type.replace(/\/.*/, '/*'))
}
