"""Operations on one host that several commands share: survey, take out, restart and replace."""
