-- The state in which every client finds its database.
set client_min_messages = warning;
drop owned by clients cascade;
create schema other;
grant all on schema other to public;
create table items (id int primary key, name text not null);
insert into items select n, 'item ' || n from generate_series(1, 1000) n;
create table other.items as select 1 as id;
create table notes (id int primary key, body text);
create table reported (id int);
create type mood as enum ('calm', 'busy');
create sequence tickets;
create function note(id int) returns int language sql as 'insert into public.notes values (id) returning id';
create view next_ticket as select nextval('tickets');
grant all on all tables in schema public, other to public;
