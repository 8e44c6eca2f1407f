"""Gives a restored schema what pg_dump omits."""

from __future__ import annotations

from collections import defaultdict

from failover_agent.migration.server import Session, literal, name

_MAPPINGS = """
    SELECT c.oid::regconfig::text, alias, array_agg(mapdict::regdictionary::text ORDER BY mapseqno)
      FROM pg_ts_config c JOIN pg_ts_config_map ON mapcfg = c.oid
      JOIN ts_token_type(cfgparser) ON tokid = maptokentype
     WHERE cfgnamespace = 'pg_catalog'::regnamespace GROUP BY 1, 2"""
# There is no ALTER EXTENSION … OWNER TO. The members keep their owners, as those of a trusted extension do.
_GIVE_EXTENSION = """
    WITH given AS (
      UPDATE pg_extension SET extowner = r.oid FROM pg_roles r
       WHERE (extname, rolname) = ($1, $2) AND extowner = 10 AND r.oid <> 10
      RETURNING pg_extension.oid, extowner)
    INSERT INTO pg_shdepend (dbid, classid, objid, objsubid, refclassid, refobjid, deptype)
    SELECT d.oid, 'pg_extension'::regclass, given.oid, 0, 'pg_authid'::regclass, extowner, 'o'
      FROM given, pg_database d WHERE datname = current_database()"""
_PUBLIC = """
    SELECT pg_get_userbyid(nspowner), obj_description(oid, 'pg_namespace'), array(
           SELECT ARRAY[coalesce(quote_ident(rolname), 'PUBLIC'), privilege_type,
                        CASE WHEN is_grantable THEN 'WITH GRANT OPTION' ELSE '' END]
             FROM aclexplode(coalesce(nspacl, acldefault('n', nspowner)))
             LEFT JOIN pg_roles r ON r.oid = grantee ORDER BY 1)
      FROM pg_namespace WHERE nspname = 'public'"""
_S3_FUNCTIONS = "pg_proc p WHERE pronamespace = to_regnamespace('aws_s3')"


def add(source: Session, target: Session) -> None:
    query = "SELECT extname, pg_get_userbyid(extowner) FROM pg_extension WHERE extname <> 'plpgsql'"
    for extension, owner in source.rows(query):
        target.run(_GIVE_EXTENSION, extension, owner)
    _public_schema(source, target)


def search_mappings(source: Session, target: Session) -> None:
    """Copy the changes to built-in text search configurations. No row may have arrived yet."""
    there, here = ({row[:2]: row[2] for row in session.rows(_MAPPINGS)} for session in (source, target))
    common = {configuration for configuration, _ in there} & {configuration for configuration, _ in here}
    for configuration, token in sorted(there.keys() | here.keys()):
        if configuration in common and (wanted := there.get((configuration, token))) != here.get(
            (configuration, token)
        ):
            alter = f"ALTER TEXT SEARCH CONFIGURATION {configuration}"
            target.run(f"{alter} DROP MAPPING IF EXISTS FOR {name(token)}")
            if wanted:
                target.run(f"{alter} ADD MAPPING FOR {name(token)} WITH {', '.join(wanted)}")


def _public_schema(source: Session, target: Session) -> None:
    """pg_dump assumes that it exists. Before version 15, it also assumes that it is as initdb created it."""
    there, here = source.rows(_PUBLIC), target.rows(_PUBLIC)
    if here and not there:
        target.run("DROP SCHEMA public")
    elif here and there != here:
        owner, comment, grants = there[0]
        grantees = {grant[0] for grant in here[0][2]} | {name(owner)}
        target.run(
            f"ALTER SCHEMA public OWNER TO {name(owner)};"
            f" COMMENT ON SCHEMA public IS {literal(comment or '')};"
            f" REVOKE ALL ON SCHEMA public FROM {', '.join(grantees)} CASCADE;"
            + "".join(f" GRANT {what} ON SCHEMA public TO {to} {option};" for to, what, option in grants)
        )


def aws_s3_grants(session: Session) -> dict[str, list[str]]:
    """Return the names of the functions in aws_s3 that each role has been granted."""
    found = defaultdict(list)
    for role, function in session.rows(f"""
            SELECT DISTINCT pg_get_userbyid(grantee), proname FROM (
              SELECT proname, proowner, (aclexplode(proacl)).grantee FROM {_S3_FUNCTIONS}) granted
             WHERE grantee NOT IN (0, proowner)"""):
        found[role].append(function)
    return dict(found)


def grant_aws_s3(target: Session, grants: dict[str, list[str]]) -> None:
    """Let roles call these functions. Ours have other signatures than RDS's, and others behind them."""
    lacking = f"""SELECT oid::regprocedure::text FROM {_S3_FUNCTIONS}
                     AND (proname = ANY ($2) OR proname ~ '^_')
                     AND NOT has_function_privilege($1, oid, 'EXECUTE')"""
    available = target.value("SELECT true FROM pg_available_extensions WHERE name = 'aws_s3'")
    for role in grants.keys() & target.column("SELECT rolname FROM pg_roles") if available else ():
        target.run("CREATE EXTENSION IF NOT EXISTS aws_s3 CASCADE")
        target.run(f"GRANT USAGE ON SCHEMA aws_s3 TO {name(role)}")
        for function in target.column(lacking, role, grants[role]):
            target.run(f"GRANT EXECUTE ON FUNCTION {function} TO {name(role)}")
