/** The built-in types that a mirror's column can have although Shoal lacks their operators. Their values stay text. */
export const OPAQUE_TYPES: ReadonlySet<string> = new Set(
  `timetz money inet cidr macaddr macaddr8 bit varbit xml tsvector tsquery jsonpath pg_lsn oid xid xid8 tid char
  point line lseg box path polygon circle int4range int8range numrange daterange tsrange tstzrange
  int4multirange int8multirange nummultirange datemultirange tsmultirange tstzmultirange`.split(/\s+/),
)
