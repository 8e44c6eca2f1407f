-- The clients' objects in the application's database. history.py defines the terms.
create table list_append.lists (key integer primary key, elements integer[] not null);
create table list_append.requests (request integer primary key, element integer not null);
create table list_append.feed (id integer primary key);

create function list_append.answer(lists json) returns text language sql as $$
    select json_build_object(
        'lists', coalesce(lists, '{}'),
        'node', current_setting('cluster_name'),
        'timeline', case when pg_is_in_recovery() then 0
                         else ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::integer end
    )::text
$$;

-- A retry that finds its request writes nothing, as with an application's idempotency key.
create function list_append.append(integer, integer, integer) returns text language plpgsql as $$
declare
    its_key alias for $1;
    its_request alias for $2;
    its_element alias for $3;
begin
    -- Otherwise a client that has vanished would block the list's other writers.
    perform set_config('idle_in_transaction_session_timeout', '10s', true);

    insert into list_append.requests values (its_request, its_element) on conflict do nothing;
    if found then
        insert into list_append.lists as list values (its_key, array[its_element])
        on conflict (key) do update set elements = list.elements || excluded.elements;
    end if;
    return list_append.answer((select json_object_agg(key, elements) from list_append.lists where key = its_key));
end
$$;

-- The newest lists of this node. On one that has diverged, those have the discarded elements.
create function list_append.read() returns text language sql as $$
    select list_append.answer(json_object_agg(key, elements))
    from (select * from list_append.lists order by key desc limit 20) as newest
$$;
